// This file is added to the package internal/fuzz. It runs in the goroutine that drives the worker.
// It announces slow inputs, so that the end of a run does not lose a hang. It also has each new
// failure checked without the hooks, and switches them off if they are its cause.

package fuzz

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// An execution is announced once two looks at this interval have seen it.
	farmLookInterval = 100 * time.Millisecond
	// The longest silence of a worker after another has been ended for its silence.
	farmKnownSilence = 2 * time.Second
	// The exit codes of control.py.
	farmPasses = 10
	farmIsOurs = 11
)

var (
	// TestMain may change these later.
	farmEnvironment = os.Environ()
	farmPackage, _  = os.Getwd()
	farmControl     = strings.Split(os.Getenv("FUZZFARM_CONTROL"), "\n")

	farmTimeoutMs, _   = strconv.Atoi(os.Getenv("FUZZFARM_TIMEOUT_MS"))
	farmLongestSilence = time.Duration(farmTimeoutMs)*time.Millisecond + farmKnownSilence

	farmIsChecked = map[string]bool{}
	// Whether workers run without the hooks, and whether they have Go's own stack limit.
	farmIsPlain, farmIsDeep bool
	farmIsAnnounced         bool
	// The coverage that was sent last, and the worker that received it.
	farmMask       []byte
	farmMaskHolder *workerClient
)

// farmFuzz runs a batch of executions.
func (w *worker) farmFuzz(
	ctx context.Context, entry CorpusEntry, args fuzzArgs,
) (CorpusEntry, fuzzResponse, bool, error) {
	if farmFolder == "" {
		return w.client.fuzz(ctx, entry, args)
	}
	if farmIsSteady {
		args.Timeout = 0
		if args.Limit == 0 || args.Limit > farmSteadyExecutions {
			args.Limit = farmSteadyExecutions
		}
	}
	var it farmOutcome
	if args.Warmup {
		it = w.farmRun(ctx, entry, args)
	} else if farmPending != nil {
		it, farmPending = *farmPending, nil
	} else {
		it = w.farmTakeTurn(ctx, entry, args)
	}
	return it.entry, it.response, it.isInternal, it.err
}

// farmRun calls the worker once, and announces the input of an execution that takes long.
func (w *worker) farmRun(ctx context.Context, entry CorpusEntry, args fuzzArgs) (it farmOutcome) {
	client, process, stop, stopped := w.client, w.cmd.Process, make(chan bool), make(chan bool)
	// A worker keeps the latest mask, and decoding it takes longer than a hundred executions.
	if client == farmMaskHolder && bytes.Equal(args.CoverageData, farmMask) {
		args.CoverageData = nil
	} else if args.CoverageData != nil {
		farmMaskHolder, farmMask = client, args.CoverageData
	}
	go func() {
		client.farmWatch(w.coordinator, process, args.Warmup, stop)
		close(stopped)
	}()
	it.entry, it.response, it.isInternal, it.err = client.fuzz(ctx, entry, args)
	close(stop)
	<-stopped
	return it
}

func (wc *workerClient) farmWatch(
	c *coordinator, process *os.Process, isUnchanged bool, stop chan bool,
) {
	ticker := time.NewTicker(farmLookInterval)
	defer ticker.Stop()
	var seen, announced, writes int64
	var silence time.Duration
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		mem := <-wc.memMu
		count := mem.header().count
		if count == seen && count != announced {
			announced = count
			c.farmAnnounce(wc.farmCurrent(mem, count, isUnchanged))
		}
		// The worker's watcher prints during a long execution, unless that cannot be preempted.
		if silence += farmLookInterval; count != seen || writes != farmOutput.writes.Load() {
			silence, writes = 0, farmOutput.writes.Load()
		} else if silence > farmLongestSilence && count > 0 && !farmIsPlain {
			silence, farmLongestSilence = 0, farmKnownSilence
			process.Signal(syscall.SIGQUIT)
		}
		seen = count
		wc.memMu <- mem
	}
}

// farmCurrent repeats the worker's latest mutations, as Go does after a failure.
func (wc *workerClient) farmCurrent(mem *sharedMem, count int64, isUnchanged bool) []byte {
	data := mem.valueCopy()
	values, err := unmarshalCorpusFile(data)
	if isUnchanged || err != nil {
		return data
	}
	wc.m.r.restore(mem.header().randState, mem.header().randInc)
	for done := int64(0); done <= (count-1)%chainedMutations; done++ {
		wc.m.mutate(values, cap(mem.valueRef()))
	}
	return marshalCorpusFile(values...)
}

// farmAnnounce names the input that fuzzfarm must replay if the run ends before its result.
func (c *coordinator) farmAnnounce(data []byte) {
	path := filepath.Join(farmFolder, "current")
	if os.WriteFile(path+".new", data, 0o600) == nil && os.Rename(path+".new", path) == nil {
		farmIsAnnounced = true
		fmt.Fprintln(c.opts.Log, "fuzzfarm: judging")
	}
}

// farmCheck removes a failure from a result if the hooks have caused it.
func (w *worker) farmCheck(result *fuzzResult) {
	if farmFolder == "" {
		return
	}
	if text := result.crasherMsg; text != "" && !farmWasDeferred(result) {
		result.farmKey = farmKey(text, !result.canMinimize)
		stack, _, _ := strings.Cut(result.farmKey, "\n")
		if !farmIsChecked[stack] && w.farmIsFalse(result) {
			result.crasherMsg, result.farmIsFalse = "", true
		} else {
			farmIsChecked[stack] = true
			farmRemember(text)
		}
	}
	result.farmWasAnnounced, farmIsAnnounced = farmIsAnnounced, false
}

// farmIsFalse returns whether plain `go test` lacks a failure, and then removes its cause.
func (w *worker) farmIsFalse(result *fuzzResult) bool {
	c, text := w.coordinator, result.crasherMsg
	c.farmAnnounce(result.entry.Data)
	verdict := c.farmVerdict(result)
	switch {
	case verdict != farmPasses && verdict != farmIsOurs:
		return false
	case strings.Contains(text, farmStackOverflow) && !farmIsDeep:
		farmIsDeep = true
	case verdict == farmIsOurs && !farmIsPlain:
		farmIsPlain = true
		// Go repeats the worker's mutations here, so both must have the same list of them.
		if len(farmWords) > 0 {
			byteSliceMutators = byteSliceMutators[:len(byteSliceMutators)-1]
		}
		os.WriteFile(filepath.Join(farmFolder, "tested"), nil, 0o600)
		fmt.Fprintln(c.opts.Log, "fuzzfarm: hooks off")
	default: // Go's own deadline expires during a pause
		return verdict == farmPasses && strings.Contains(text, "panic: deadlocked!")
	}
	if w.isRunning() {
		w.stop()
	}
	return true
}

func (c *coordinator) farmVerdict(result *fuzzResult) int {
	input := filepath.Join(c.opts.CorpusDir, "input")
	if os.WriteFile(input, result.entry.Data, 0o600) != nil {
		return 0
	}
	defer os.Remove(input)
	cmd := exec.Command(farmControl[0], farmControl[1:]...)
	cmd.Dir, cmd.Stdin = farmPackage, strings.NewReader(result.crasherMsg)
	cmd.Env = append(farmEnvironment, "FUZZFARM_INPUTS="+filepath.Dir(c.opts.CorpusDir))
	var exit *exec.ExitError
	if errors.As(cmd.Run(), &exit) {
		return exit.ExitCode()
	}
	return 0
}

// farmWithoutHooks returns the variables with which a worker behaves as under `go test -fuzz`.
func farmWithoutHooks(environment []string) (kept []string) {
	for _, variable := range environment {
		isOurs := strings.HasPrefix(variable, "GOMAXPROCS=") && os.Getenv("FUZZFARM_ONE_CORE") != ""
		if !isOurs && !strings.HasPrefix(variable, "FUZZFARM_") {
			kept = append(kept, variable)
		}
	}
	return kept
}
