// This file is added to the package internal/fuzz. It shortens each new input of the corpus, since
// few mutations of a long input are useful. Go's own minimizer can take a minute for one input.

package fuzz

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
)

const (
	farmTrimExecutions = 48
	// Shorter values are left alone, and so are shorter parts of a value.
	farmTrimFromBytes  = 32
	farmTrimChunkBytes = 4
)

// A farmOutcome holds the results of workerClient.fuzz.
type farmOutcome struct {
	entry      CorpusEntry
	response   fuzzResponse
	isInternal bool
	err        error
}

// farmPending is a new input whose trimming has met a failure. It is the next batch's result.
var farmPending *farmOutcome

// A farmTrimmer removes the parts of an input that its new coverage does not need.
type farmTrimmer struct {
	worker *worker
	best   farmOutcome
	values []any
	// The new bits, by the number of their counter.
	needed map[int]byte
	// The executions that are left, and the failure that has ended the trimming.
	left   int64
	failed *farmOutcome
}

// farmTrim returns a batch's outcome with a shorter input, or with the failure of a candidate.
func (w *worker) farmTrim(ctx context.Context, found farmOutcome, args fuzzArgs) farmOutcome {
	values, err := unmarshalCorpusFile(found.entry.Data)
	needed := map[int]byte{}
	for at, bits := range diffCoverage(args.CoverageData, found.response.CoverageData) {
		if bits != 0 {
			needed[at] = bits
		}
	}
	if err != nil || len(needed) == 0 {
		return found
	}
	trimmer := farmTrimmer{w, found, values, needed, farmTrimExecutions, nil}
	if spare := args.Limit - found.response.Count - 1; args.Limit > 0 && spare < trimmer.left {
		trimmer.left = spare
	}
	for at, value := range values {
		switch value := value.(type) {
		case []byte:
			trimmer.trim(ctx, value, func(data []byte) { values[at] = data })
		case string:
			trimmer.trim(ctx, []byte(value), func(data []byte) { values[at] = string(data) })
		}
	}
	if trimmer.best.entry.Path != found.entry.Path {
		trimmer.measure(ctx, found)
	}
	if trimmer.failed == nil {
		return trimmer.best
	}
	trimmer.failed.response.Count, trimmer.best.response.Count = trimmer.best.response.Count, 0
	farmPending = &trimmer.best
	return *trimmer.failed
}

// trim removes ever smaller chunks from one value, which `set` puts among the others.
func (t *farmTrimmer) trim(ctx context.Context, data []byte, set func([]byte)) {
	for size := len(data) / 2; size >= farmTrimChunkBytes; size /= 2 {
		for end := len(data); end > 0 && len(data) >= farmTrimFromBytes && t.left > 0; {
			start := 0
			if end > size {
				start = end - size
				// Text stays valid more often if it loses whole lines.
				if at := bytes.IndexByte(data[start:end-1], '\n'); at >= 0 && at < size/2 {
					start += at + 1
				}
			}
			candidate := append(data[:start:start], data[end:]...)
			if set(candidate); t.accepts(ctx) {
				data = candidate
			}
			end = start
		}
	}
	set(data)
}

// accepts runs the current values, and keeps them if they have the needed coverage.
func (t *farmTrimmer) accepts(ctx context.Context) bool {
	entry := t.best.entry
	entry.Data = marshalCorpusFile(t.values...)
	hash := sha256.Sum256(entry.Data)
	entry.Path = fmt.Sprintf("%x", hash[:4])
	isAccepted := t.run(ctx, entry, t.needed).FarmHasAll
	if isAccepted {
		t.best.entry = entry
	}
	return isAccepted
}

// measure gives the best input its own coverage, or goes back to the untrimmed one.
func (t *farmTrimmer) measure(ctx context.Context, untrimmed farmOutcome) {
	t.best.response.CoverageData = nil
	if t.failed == nil {
		t.best.response.CoverageData = t.run(ctx, t.best.entry, nil).CoverageData
	}
	if t.best.response.CoverageData == nil {
		t.best.entry, t.best.response.CoverageData = untrimmed.entry, untrimmed.response.CoverageData
	}
}

func (t *farmTrimmer) run(ctx context.Context, entry CorpusEntry, needs map[int]byte) fuzzResponse {
	tried := t.worker.farmRun(ctx, entry, fuzzArgs{Limit: 1, Warmup: true, FarmNeeds: needs})
	t.left--
	t.best.response.Count++
	if tried.err != nil || tried.response.Err != "" {
		t.failed, t.left = &tried, 0
	}
	return tried.response
}

// farmEndBatch runs in the worker. Sending all counters would take longer than most executions.
func (ws *workerServer) farmEndBatch(args fuzzArgs, response *fuzzResponse) {
	if args.FarmIsFed && farmNewBits(ws.coverageMask, response.CoverageData) == 0 {
		response.CoverageData = nil
	}
	if args.FarmNeeds == nil || response.CoverageData == nil {
		return
	}
	response.FarmHasAll = true
	for at, bits := range args.FarmNeeds {
		response.FarmHasAll = response.FarmHasAll && response.CoverageData[at]&bits == bits
	}
	response.CoverageData = nil
}
