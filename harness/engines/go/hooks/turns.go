// This file is added to the package internal/fuzz. It lets the grammar of --format take turns with
// Go's mutations. feeding.py plans the turns and makes the inputs.

package fuzz

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"os/exec"
	"reflect"
	"strconv"
	"strings"
	"syscall"
)

// These belong to the goroutine that drives the worker.
var (
	farmFeeder   = os.Getenv("FUZZFARM_FEEDER")
	farmRequests io.Writer
	farmReplies  *bufio.Reader
	// The rest of the current turn: inputs in hexadecimal, or a number of Go's mutations.
	farmFed     []string
	farmOwnLeft int64
	// The totals of all turns.
	farmExecutions, farmKept int64
)

// farmTakeTurn runs Go's mutations of an entry, or the grammar's inputs, up to the first find.
func (w *worker) farmTakeTurn(ctx context.Context, entry CorpusEntry, args fuzzArgs) farmOutcome {
	if farmFeeder != "" && len(farmFed) == 0 && farmOwnLeft <= 0 {
		if err := farmAskForTurn(args.CoverageData); err != nil {
			farmFeeder = ""
			fmt.Fprintln(w.coordinator.opts.Log, "fuzzfarm: grammar off")
		}
	}
	var it farmOutcome
	if len(farmFed) > 0 {
		it = w.farmRunFed(ctx, args)
	} else {
		it = w.farmRun(ctx, entry, args)
	}
	if it.response.CoverageData != nil {
		it = w.farmTrim(ctx, it, args)
		farmKept++
	}
	farmExecutions += it.response.Count
	farmOwnLeft -= it.response.Count
	return it
}

func (w *worker) farmRunFed(ctx context.Context, args fuzzArgs) (it farmOutcome) {
	kind, count := w.coordinator.opts.Types[0], int64(0)
	once := fuzzArgs{Limit: 1, Warmup: true, FarmIsFed: true, CoverageData: args.CoverageData}
	for len(farmFed) > 0 && (args.Limit == 0 || count < args.Limit) {
		raw, _ := hex.DecodeString(farmFed[0])
		farmFed = farmFed[1:]
		data := marshalCorpusFile(reflect.ValueOf(raw).Convert(kind).Interface())
		it = w.farmRun(ctx, CorpusEntry{Data: data}, once)
		count++
		if it.err != nil || it.response.Err != "" || it.response.CoverageData != nil {
			hash := sha256.Sum256(data)
			it.entry = CorpusEntry{Path: fmt.Sprintf("%x", hash[:4]), Data: data}
			break
		}
	}
	it.response.Count = count
	return it
}

func farmAskForTurn(mask []byte) error {
	if farmRequests == nil {
		words := strings.Split(farmFeeder, "\n")
		cmd := exec.Command(words[0], words[1:]...)
		cmd.Env, cmd.Stderr = farmEnvironment, os.Stderr
		farmRequests, _ = cmd.StdinPipe()
		replies, _ := cmd.StdoutPipe()
		farmReplies = bufio.NewReader(replies)
		if err := cmd.Start(); err != nil {
			return err
		}
	}
	var cpuNs int64
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var usage syscall.Rusage
		syscall.Getrusage(who, &usage)
		cpuNs += usage.Utime.Nano() + usage.Stime.Nano()
	}
	fmt.Fprintln(farmRequests, farmExecutions, farmEdges(mask), farmKept, cpuNs/1e6)
	line, err := farmReplies.ReadString('\n')
	if err != nil {
		return err
	}
	count, inputs, _ := strings.Cut(strings.TrimSpace(line), " ")
	farmFed = strings.Fields(inputs)
	farmOwnLeft, err = strconv.ParseInt(count, 10, 64)
	return err
}
