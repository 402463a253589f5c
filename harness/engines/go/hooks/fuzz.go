// This file is added to the package internal/fuzz when fuzzfarm builds a test binary.
// It lets the coordinator report a failure and continue, and it prints statistics as JSON.
// It is inactive unless FUZZFARM_FOLDER is set.

package fuzz

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	_ "unsafe" // for go:linkname
)

const (
	farmStatusInterval = 50 * time.Millisecond
	farmOutputBytes    = 1 << 20
	// A deterministic run mutates each input this often, instead of for 100 ms.
	farmSteadyExecutions = 1000
	// Later workers get this stack limit after an overflow, which then costs milliseconds.
	farmSmallStackMiB = 8
	// Messages may quote the input, so only a few of them count as new for each stack.
	farmMessagesPerStack = 64
	// So many failures of a group are all reported, and later ever fewer, as their IDs may differ.
	farmSamples = 8
	// Each postponed input that the end of a run hands over can take the whole time limit.
	farmMostHandedOver = 3
	farmStackOverflow  = "fatal error: stack overflow"
)

// A farmFailure is a group of failures that look alike. Their crash ID is computed by fuzzfarm.
type farmFailure struct {
	number     int
	smallest   int
	count      int
	nextSample int
}

type farmStatus struct {
	Executions int64       `json:"executions"`
	Edges      int         `json:"edges"`
	Features   int         `json:"features"`
	Found      int         `json:"found"`
	Warming    bool        `json:"warming"`
	Seeds      int         `json:"seeds"`
	SeedsRun   int         `json:"seeds_run"`
	Slowest    float64     `json:"slowest_s"`
	Reports    [][2]int    `json:"reports,omitempty"`
	Counts     map[int]int `json:"counts,omitempty"`
	// Whether the announced input has its result, and the number of postponed inputs on disk.
	Judged   bool `json:"judged,omitempty"`
	Deferred int  `json:"deferred"`
	// The features that each initial input has added, or -1 if it failed.
	Added map[string]int `json:"added,omitempty"`
}

var (
	farmFolder   = os.Getenv("FUZZFARM_FOLDER")
	farmIsSteady = os.Getenv("FUZZFARM_STEADY") != ""
	farmWords    [][]byte
	// The end of the time in which slow inputs are postponed.
	farmDeferUntil, _ = strconv.ParseInt(os.Getenv("FUZZFARM_DEFER_UNTIL_MS"), 10, 64)

	farmNext     = farmStatus{Counts: map[int]int{}, Added: map[string]int{}}
	farmPrinted  time.Time
	farmReports  int
	farmFailures = map[string]*farmFailure{}
	farmDeferred []CorpusEntry
	// The calls in which the stored ones of those inputs were stopped.
	farmSlowCalls = map[string]bool{}
)

//go:linkname farmDefers testing.farmDefers
var farmDefers atomic.Bool

// These belong to the goroutine that starts the workers, and not to the coordinator's loop.
var (
	farmOutput   farmTail
	farmStarts   int
	farmHangs    = map[string]int{}
	farmOverflow bool
	farmKeys     = map[string]bool{}
	farmMessages = map[string]int{}
)

// A farmTail keeps the end of a worker's stderr, which Go discards.
type farmTail struct {
	data   []byte
	writes atomic.Int64
}

func (tail *farmTail) Write(data []byte) (int, error) {
	if len(tail.data) > 2*farmOutputBytes {
		tail.data = append(tail.data[:0], tail.data[len(tail.data)-farmOutputBytes:]...)
	}
	tail.data = append(tail.data, data...)
	tail.writes.Add(1)
	return len(data), nil
}

func init() {
	if farmFolder == "" {
		return
	}
	text, _ := os.ReadFile(filepath.Join(farmFolder, "words"))
	for _, line := range strings.Fields(string(text)) {
		if word, err := hex.DecodeString(line); err == nil {
			farmWords = append(farmWords, word)
		}
	}
	if len(farmWords) > 0 {
		byteSliceMutators = append(byteSliceMutators, farmInsertWord)
	}
}

// farmInsertWord inserts a word of the dictionary, or puts it in the place of some bytes.
func farmInsertWord(m *mutator, b []byte) []byte {
	word := farmWords[m.rand(len(farmWords))]
	if len(b)+len(word) >= cap(b) {
		return nil
	}
	from := m.rand(len(b) + 1)
	to := from
	switch m.rand(3) {
	case 0:
		to += m.rand(len(b) - from + 1)
	case 1: // a whole token or line
		ends := []string{" \t\r\n,;:=()[]{}<>\"", "\n"}[m.rand(2)]
		for from > 0 && strings.IndexByte(ends, b[from-1]) < 0 {
			from--
		}
		for to < len(b) && strings.IndexByte(ends, b[to]) < 0 {
			to++
		}
	}
	rest := b[to:]
	b = b[:from+len(word)+len(rest)]
	copy(b[from+len(word):], rest)
	copy(b[from:], word)
	return b
}

// farmDeadline replaces the worker's wall-clock deadline, which would expire during a pause.
func farmDeadline(usual time.Duration) time.Duration {
	if farmFolder == "" {
		return usual
	}
	return 1000 * time.Hour
}

// farmBeginBatch runs in the worker before each batch of executions.
func farmBeginBatch(args fuzzArgs) {
	farmDefers.Store((!args.Warmup || args.FarmNeeds != nil || args.FarmIsFed) && farmIsEarly())
}

// farmIsEarly returns whether slow inputs are postponed, so that a hang cannot hide quick finds.
func farmIsEarly() bool {
	return time.Now().UnixMilli() < farmDeferUntil
}

// farmIsDeferred returns whether an entry of the queue must run unchanged, and only once.
func farmIsDeferred(entry any) bool {
	return entry.(CorpusEntry).Parent == "deferred"
}

// farmStartWorker passes on what earlier workers have found, and gives the worker a new seed.
func farmStartWorker(cmd *exec.Cmd) {
	if farmFolder == "" {
		return
	}
	farmOutput.data = nil
	cmd.Stderr, cmd.WaitDelay = &farmOutput, 5*time.Second
	seed, _ := strconv.Atoi(os.Getenv("FUZZFARM_SEED"))
	known := ""
	for path, count := range farmHangs {
		// An occasional full wait finds another hang below the same calls.
		if count%200 != 0 {
			known += path + " "
		}
	}
	cmd.Env = append(cmd.Env, "FUZZFARM_KNOWN_HANGS="+known,
		fmt.Sprintf("GODEBUG=fuzzseed=%d,%s", seed+7919*farmStarts, os.Getenv("GODEBUG")))
	if farmIsDeep {
		cmd.Env = append(cmd.Env, "FUZZFARM_STACK_MIB=0")
	} else if farmOverflow {
		cmd.Env = append(cmd.Env, fmt.Sprint("FUZZFARM_STACK_MIB=", farmSmallStackMiB))
	}
	if farmIsPlain {
		cmd.Env = farmWithoutHooks(cmd.Env)
	}
	farmStarts++
}

// farmDied returns the report of a worker that has died.
func farmDied(message string) string {
	if farmFolder == "" {
		return message
	}
	return strings.ReplaceAll(string(farmOutput.data), "fuzzfarm: running\n", "") + "\n" + message
}

// farmRemember records hangs and overflows, which later workers then end sooner.
func farmRemember(text string) {
	farmOverflow = farmOverflow || strings.Contains(text, farmStackOverflow)
	if path := farmHangIn(text); path != "" {
		farmHangs[path]++
	}
}

// farmHangIn returns the calls of the hang in a report, or "" if there is none.
func farmHangIn(text string) string {
	for _, heading := range []string{"\nfuzzfarm: hang ", "\nfuzzfarm: known "} {
		if _, rest, isFound := strings.Cut(text, heading); isFound {
			path, _, _ := strings.Cut(rest, "\n")
			return path
		}
	}
	return ""
}

// farmResult records a worker's result, and removes a failure from it so that fuzzing continues.
func (c *coordinator) farmResult(result *fuzzResult) {
	if farmFolder == "" {
		return
	}
	added := 0
	farmNext.Judged = farmNext.Judged || result.farmWasAnnounced
	if farmWasDeferred(result) {
		farmDefer(result)
		result.crasherMsg = ""
	} else if result.crasherMsg != "" {
		added = -1
		c.farmFailed(result)
		result.crasherMsg, result.coverageData = "", nil
	} else if result.farmIsFalse {
		added = 1 // its coverage is unknown, so a stored input must stay
	} else if c.warmupRun() && result.coverageData != nil {
		added = countNewCoverageBits(c.coverageMask, result.coverageData)
	} else if result.entry.Data == nil { // a deferred input may have passed
		result.coverageData = nil
	}
	if farmDeferred != nil && !farmIsEarly() && !c.warmupRun() {
		c.inputQueue.clear()
		for _, entry := range farmDeferred {
			c.inputQueue.enqueue(entry)
		}
		farmDeferred = nil
	}
	if farmNext.Deferred > 0 && !c.farmHasDeferred() {
		farmNext.Deferred = 0
	}
	if seconds := result.entryDuration.Seconds(); seconds > farmNext.Slowest {
		farmNext.Slowest = seconds
	}
	if c.warmupRun() {
		farmNext.Added[filepath.Base(farmWarming[0])] = added
		c.farmHarvested(farmWarming[0], added, result.totalDuration)
		farmWarming = farmWarming[1:]
	}
}

// farmHarvestMs is the time that remains for the inputs from the project's tests, which come last.
var farmHarvestMs, _ = strconv.ParseFloat(os.Getenv("FUZZFARM_HARVEST_MS"), 64)

// farmWarmed is the time of the latest result for an initial input.
var farmWarmed time.Time

// farmHarvested drops such an input unless it adds coverage, and all others once their time is over.
func (c *coordinator) farmHarvested(path string, added int, took time.Duration) {
	// A run costs more than the test's own time, but a longer gap is a pause of the whole job.
	if gap := time.Since(farmWarmed); gap < took+100*time.Millisecond {
		took = gap
	}
	farmWarmed = time.Now()
	if !strings.Contains(filepath.Base(path), "harvest-") {
		return
	}
	if added <= 0 {
		c.farmDrop(path)
	}
	if farmHarvestMs -= 1000 * took.Seconds(); farmHarvestMs < 0 {
		for _, other := range farmWarming[1:] {
			c.farmDrop(other)
		}
		c.inputQueue.clear()
		c.warmupInputLeft = 1
	}
}

func farmWasDeferred(result *fuzzResult) bool {
	return !result.canMinimize && strings.Contains(result.crasherMsg, "\nfuzzfarm: deferred")
}

// farmDefer postpones an input. A few are stored, in case the run ends before their turn.
func farmDefer(result *fuzzResult) {
	result.entry.Parent = "deferred"
	farmDeferred = append(farmDeferred, result.entry)
	_, calls, _ := strings.Cut(result.crasherMsg, "\nfuzzfarm: deferred")
	calls, _, _ = strings.Cut(calls, "\n")
	if farmSlowCalls[calls] || farmNext.Deferred == farmMostHandedOver {
		return
	}
	path := filepath.Join(farmFolder, fmt.Sprint("deferred-", farmNext.Deferred))
	if os.WriteFile(path, result.entry.Data, 0o600) == nil {
		farmSlowCalls[calls], farmPrinted = true, time.Unix(0, 0)
		farmNext.Deferred++
	}
}

// farmHasDeferred returns whether a postponed input still waits for its turn.
func (c *coordinator) farmHasDeferred() bool {
	next, exists := c.inputQueue.peek()
	return farmDeferred != nil || exists && farmIsDeferred(next)
}

// farmWarming holds the paths of the initial inputs that have no result yet, in their order.
var farmWarming []string

// farmSeeds is the number of seeds, which come first among the initial inputs.
var farmSeeds int

// farmPrint prints the statistics, unless it has just done so and nothing important has happened.
func (c *coordinator) farmPrint(isForced bool) {
	if farmFolder == "" {
		return
	}
	if farmPrinted.IsZero() {
		for _, entry := range c.corpus.entries {
			farmWarming = append(farmWarming, entry.Path)
			if entry.IsSeed || strings.HasSuffix(entry.Path, "-seed") {
				farmSeeds++
			}
		}
		if 0 < c.opts.Limit && c.opts.Limit < int64(farmSeeds) {
			c.opts.Limit = int64(farmSeeds)
		}
	}
	isDue := time.Since(farmPrinted) > farmStatusInterval || len(farmNext.Added) > 200
	isDue = isDue || farmNext.Judged
	isDue = isDue || len(farmNext.Added) > 0 && c.warmupInputCount-c.warmupInputLeft == farmSeeds
	if !isForced && !isDue && farmNext.Reports == nil && farmNext.Warming == c.warmupRun() {
		return
	}
	status := farmNext
	status.Executions, status.Found, status.Warming = c.count, c.interestingCount, c.warmupRun()
	status.Seeds, status.SeedsRun = farmSeeds, c.warmupInputCount-c.warmupInputLeft
	status.Edges, status.Features = farmEdges(c.coverageMask), countBits(c.coverageMask)
	line, _ := json.Marshal(status)
	fmt.Fprintf(c.opts.Log, "fuzzfarm: %s\n", line)
	if !status.Warming && os.Getenv("FUZZFARM_MEASURE") != "" {
		syscall.Exit(0)
	}
	farmPrinted = time.Now()
	farmNext = farmStatus{Warming: status.Warming, Slowest: status.Slowest, Deferred: status.Deferred,
		Counts: map[int]int{}, Added: map[string]int{}}
}

var farmPatterns struct{ location, variable, entry, end, difference *regexp.Regexp }

func (c *coordinator) farmFailed(result *fuzzResult) {
	text, key := result.crasherMsg, result.farmKey
	if !result.canMinimize && c.warmupRun() { // the worker has died
		c.farmDrop(result.entry.Parent)
	}
	failure := farmFailures[key]
	if failure == nil {
		failure = &farmFailure{len(farmFailures), len(result.entry.Data) + 1, 0, 0}
		farmFailures[key] = failure
	}
	farmNext.Counts[failure.number]++
	failure.count++
	isSample := result.canMinimize && failure.count >= failure.nextSample
	if strings.Contains(text, "\nfuzzfarm: known ") {
		return
	} else if len(result.entry.Data) < failure.smallest {
		failure.smallest = len(result.entry.Data)
	} else if !isSample {
		return
	}
	failure.nextSample = failure.count + 1 + failure.count/farmSamples
	farmReports++
	path := filepath.Join(farmFolder, fmt.Sprint("failure-", farmReports))
	if os.WriteFile(path, result.entry.Data, 0o600) == nil &&
		os.WriteFile(path+".txt", []byte(text), 0o600) == nil {
		farmNext.Reports = append(farmNext.Reports, [2]int{failure.number, farmReports})
	}
}

// farmKey returns a cheap key for a report: its distinct source lines, and on a second line its
// message with the first difference that testify shows.
func farmKey(text string, hasDied bool) string {
	if farmPatterns.location == nil {
		farmPatterns.location = regexp.MustCompile(`\.go:\d+`)
		farmPatterns.entry = regexp.MustCompile(`(?m)^ +\S+\.go:\d+: `)
		farmPatterns.end = regexp.MustCompile(`fuzzfarm: failed|testing\.go:\d+: panic: `)
		farmPatterns.difference = regexp.MustCompile(`\t@@ .*\n(?:.*\n)*? *\t +\t([-+].*)`)
		farmPatterns.variable = regexp.MustCompile(`"(\\.|[^"\\])*"|0x[0-9a-f]+|\d+`)
	}
	if path := farmHangIn(text); hasDied && path != "" {
		return path
	}
	text = farmWithoutLog(text)
	locations := farmPatterns.location.FindAllString(text, 64)
	if hasDied && strings.Contains(text, farmStackOverflow) {
		return farmCycle(locations[:len(locations)*3/4])
	}
	stack, seen := "", map[string]bool{}
	for _, location := range locations {
		if !seen[location] {
			seen[location] = true
			stack += location
		}
	}
	_, message, _ := strings.Cut(text, ": ")
	if _, rest, isFound := strings.Cut(message, "\tError: "); isFound { // as testify writes it
		message = rest
	}
	message, _, _ = strings.Cut(message, "\n")
	if found := farmPatterns.difference.FindStringSubmatch(text); found != nil {
		message += found[1]
	}
	key := stack + "\n" + farmPatterns.variable.ReplaceAllString(message, "")
	if !farmKeys[key] {
		if farmMessages[stack]++; farmMessages[stack] > farmMessagesPerStack {
			return stack
		}
		farmKeys[key] = true
	}
	return key
}

// farmWithoutLog returns a report from the message of its failure on. A test may log much before.
func farmWithoutLog(text string) string {
	end := farmPatterns.end.FindStringIndex(text)
	if end == nil {
		return text
	}
	start := end[0]
	if strings.HasSuffix(text[:end[1]], "failed") {
		for _, entry := range farmPatterns.entry.FindAllStringIndex(text[:end[0]], -1) {
			start = entry[0]
		}
	}
	return text[start:]
}

// farmCycle returns the source lines of a recursion, wherever in it the stack has overflowed.
func farmCycle(locations []string) string {
	var repeated []string
	counts := map[string]int{}
	for _, location := range locations {
		if counts[location]++; counts[location] == 2 {
			repeated = append(repeated, location)
		}
	}
	sort.Strings(repeated)
	return farmStackOverflow + strings.Join(repeated, "")
}

// farmDrop removes an initial input that kills the worker, as most of its mutations would too.
func (c *coordinator) farmDrop(path string) {
	var kept []CorpusEntry
	for _, entry := range c.corpus.entries {
		if entry.Path != path {
			kept = append(kept, entry)
		}
	}
	if kept == nil {
		var values []any
		for _, kind := range c.opts.Types {
			values = append(values, zeroValue(kind))
		}
		kept = []CorpusEntry{{Path: "zero", Data: marshalCorpusFile(values...)}}
	}
	c.corpus.entries = kept
}
