// This file is added to the package testing when fuzzfarm builds a test binary.
// It watches each execution for hangs and memory use, and records where a test fails.
// It is inactive unless FUZZFARM_TIMEOUT_MS is set.

package testing

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	_ "unsafe" // for go:linkname
)

const (
	farmTick = 20 * time.Millisecond
	// An execution in a known hang is abandoned after this time.
	farmKnownAfter = 40 * time.Millisecond
	// In the first seconds of a run, a slow execution is postponed after this time.
	farmDeferAfter = 60 * time.Millisecond
	// The size of the buffer that Go's mutator allocates.
	farmMutatorBytes = 100 << 20
	farmExitCode     = 3
)

var (
	farmTimeout = time.Duration(farmNumber("FUZZFARM_TIMEOUT_MS")) * time.Millisecond
	farmMemory  = farmNumber("FUZZFARM_MEMORY_MIB") << 20
	farmKnown   = strings.Fields(os.Getenv("FUZZFARM_KNOWN_HANGS"))
	farmStack   = farmNumber("FUZZFARM_STACK_MIB") << 20
	farmFolder  = os.Getenv("FUZZFARM_FOLDER")

	farmStart  sync.Once
	farmSaving sync.Once
	// The counter is odd while an execution runs.
	farmExecution atomic.Int64
	farmHasFailed atomic.Bool
	farmHasTested bool
	farmReporting sync.Mutex
	farmHeap      = []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
)

// The inputs lie outside the package, so that a test which lists its testdata does not meet them.
func init() {
	if folder := os.Getenv("FUZZFARM_INPUTS"); folder != "" {
		corpusDir = folder
		os.Unsetenv("FUZZFARM_INPUTS")
	}
}

// farmDefers is true while a slow execution is postponed. The package internal/fuzz sets it.
//
//go:linkname farmDefers
var farmDefers atomic.Bool

func farmNumber(name string) int64 {
	number, _ := strconv.ParseInt(os.Getenv(name), 10, 64)
	return number
}

func farmBegin() {
	if farmTimeout == 0 {
		return
	}
	farmStart.Do(func() {
		if farmStack > 0 {
			debug.SetMaxStack(int(farmStack))
		}
		if *isFuzzWorker {
			farmMemory += farmMutatorBytes
		}
		// Garbage must be collected before it can count against the limit.
		debug.SetMemoryLimit(farmMemory / 4 * 3)
		farmWatchExit()
		go farmStartWatching()
	})
	farmHasFailed.Store(false)
	farmExecution.Add(1)
}

func farmEnd(t *T) {
	if farmTimeout == 0 {
		return
	}
	if !farmHasTested && *isFuzzWorker && !t.Skipped() { // the health check looks for this file
		farmHasTested = true
		os.WriteFile(farmFolder+"/tested", nil, 0o600)
	}
	// A huge slice that is never written to does not show in the resident memory.
	metrics.Read(farmHeap)
	if int64(farmHeap[0].Value.Uint64()) > farmMemory {
		farmReportMemory()
	}
	farmExecution.Add(1)
}

// farmFail adds the stack of an execution's first t.Error or t.Fatal to its output.
func farmFail(c *common) {
	if farmExecution.Load()%2 == 0 || farmHasFailed.Swap(true) {
		return
	}
	stack := string(debug.Stack())
	if strings.Contains(stack, "\ntesting.tRunner.func") { // a panic, which has its own stack
		farmSaveCoverage()
		return
	}
	text := "fuzzfarm: failed\n" + stack + "\n"
	if c.chatty != nil { // the log is not buffered
		os.Stdout.WriteString(text)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.output = append(c.output, text...)
}

var farmFirstSkip sync.Once

// farmSkip stores the log of the first test that skips, which Go prints only with -v.
func farmSkip(c *common) {
	if farmTimeout == 0 || farmFolder == "" {
		return
	}
	farmFirstSkip.Do(func() {
		c.mu.RLock()
		defer c.mu.RUnlock()
		os.WriteFile(farmFolder+"/skipped", c.output, 0o600)
	})
}

// farmExiting runs in os.Exit.
func farmExiting() {
	if farmExecution.Load()%2 == 1 {
		os.Stderr.WriteString("\nfuzzfarm: exit\n" + string(debug.Stack()) + "\n")
		farmSaveCoverage()
	}
}

// farmSaveCoverage writes the profile of -test.coverprofile, which Go omits after a crash.
func farmSaveCoverage() {
	if CoverMode() != "" && *coverProfile != "" {
		farmSaving.Do(coverReport)
	}
}

// Go takes a goroutine that starts in a function "runtime.X" for one of its own, and omits it from
// runtime.Stack, runtime.NumGoroutine and profiles. Leak checkers therefore do not see the watcher.
//
//go:linkname farmStartWatching runtime.fuzzfarmWatch
func farmStartWatching() { farmWatch() }

// farmWatch ends the process if an execution hangs or uses too much memory.
// It counts CPU time and its own ticks, so a paused or starved process does not look like a hang.
func farmWatch() {
	var watched int64
	var before, busy, idle time.Duration
	var common []string
	for ticks := 1; ; ticks++ {
		time.Sleep(farmTick)
		var usage syscall.Rusage
		syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
		now := time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
		used := now - before
		before = now
		if execution := farmExecution.Load(); execution != watched || execution%2 == 0 {
			watched, busy, idle, common = execution, 0, 0, nil
			continue
		}
		if used > farmTick/10 {
			busy += used
		} else {
			idle += farmTick
		}
		if farmResident(&usage) > farmMemory {
			farmReportMemory()
		}
		if ticks%10 == 0 {
			os.Stderr.WriteString("fuzzfarm: running\n")
		}
		spent := busy + idle
		if len(farmKnown) > 0 && spent >= farmKnownAfter && spent < farmTimeout/2 {
			farmAbandonIfKnown()
		}
		if spent >= farmDeferAfter && farmDefers.Load() {
			farmReport("deferred "+farmPath(farmWithoutCallers(farmCalls())), nil)
		}
		if spent >= farmTimeout/2 {
			common = farmCommonCalls(common, farmCalls())
		}
		if spent >= farmTimeout && farmExecution.Load() == watched {
			farmReport("hang "+farmPath(farmWithoutCallers(common)), common)
		}
	}
}

// farmResident returns the peak of the resident memory in bytes, exactly if it exceeds the limit.
func farmResident(usage *syscall.Rusage) int64 {
	if runtime.GOOS == "darwin" {
		return int64(usage.Maxrss)
	}
	peakKiB := int64(usage.Maxrss)
	if peakKiB<<10 > farmMemory {
		// Linux keeps Maxrss across exec, so it may be the peak of the parent. VmHWM starts anew.
		status, _ := os.ReadFile("/proc/self/status")
		if _, value, found := strings.Cut(string(status), "VmHWM:"); found {
			fmt.Sscan(value, &peakKiB)
		}
	}
	return peakKiB << 10
}

// farmCalls returns the stack of the execution, outermost first. Each call has two lines.
func farmCalls() (calls []string) {
	buffer := make([]byte, 256<<10)
	for _, stack := range strings.Split(string(buffer[:runtime.Stack(buffer, true)]), "\n\n") {
		if !strings.Contains(stack, "\ncreated by testing.(*F).Fuzz") {
			continue
		}
		lines := strings.Split(stack, "\n")
		for at := len(lines) - 1; at > 0; at-- {
			if strings.HasPrefix(lines[at], "\t") && !strings.HasPrefix(lines[at-1], "created") {
				calls = append(calls, lines[at-1]+"\n"+lines[at])
			}
		}
	}
	return calls
}

func farmFunction(call string) string {
	name, _, _ := strings.Cut(call, "\n")
	if at := strings.LastIndex(name, "("); at >= 0 {
		return name[:at]
	}
	return name
}

// farmCommonCalls returns the calls that have not returned between two samples.
// The innermost of them holds the endless loop, whichever function the loop is calling.
func farmCommonCalls(earlier, later []string) []string {
	if earlier == nil || farmIsEntering(earlier, later) {
		return later
	}
	if farmIsEntering(later, earlier) {
		return earlier
	}
	for at := range earlier {
		if at == len(later) || farmFunction(earlier[at]) != farmFunction(later[at]) {
			return earlier[:at]
		}
	}
	return earlier
}

// farmIsEntering returns whether a sample ends on the line where another has an inlined call.
// Some instructions of an inlined loop are attributed to the line of its call.
func farmIsEntering(short, long []string) bool {
	last := len(short) - 1
	if last < 0 || len(long) <= len(short) || !strings.Contains(long[last+1], "(...)\n") {
		return false
	}
	return farmLine(short[last]) == farmLine(long[last])
}

func farmLine(call string) string {
	_, line, _ := strings.Cut(call, "\n")
	line, _, _ = strings.Cut(line, " +0x")
	return line
}

func farmPath(calls []string) (path string) {
	for _, call := range calls {
		name := farmFunction(call)
		if !strings.HasPrefix(name, "runtime.") && !strings.HasPrefix(name, "internal/") {
			path += strings.ReplaceAll(name, " ", "") + ";"
		}
	}
	return path
}

// farmWithoutCallers returns the calls from the innermost one outside the standard library on.
// One hang may have many callers, and each would otherwise take the whole time limit.
func farmWithoutCallers(calls []string) []string {
	for at := len(calls) - 1; at >= 0; at-- {
		if !farmIsStandard(calls[at]) {
			return calls[at:]
		}
	}
	return calls
}

// farmIsStandard returns whether a call is in the standard library. Its files have no common
// prefix, because the build cache keeps the paths of a toolchain that has since moved.
func farmIsStandard(call string) bool {
	importPath, _, _ := strings.Cut(call, ".")
	file := farmLine(call)
	for _, folder := range []string{importPath, "runtime"} { // the runtime implements time.Sleep
		if strings.Contains(file, "/src/"+folder+"/") || strings.HasPrefix(file, "\t"+folder+"/") {
			return true
		}
	}
	return false
}

func farmAbandonIfKnown() {
	path := ";" + farmPath(farmCalls())
	for _, known := range farmKnown {
		if strings.Contains(path, ";"+known) {
			farmReport("known "+known, nil)
		}
	}
}

// farmReportMemory reports the stack that holds the most memory or made the largest allocation.
func farmReportMemory() {
	runtime.GC() // the profile lags by one collection
	count, _ := runtime.MemProfile(nil, true)
	records := make([]runtime.MemProfileRecord, count+64)
	count, _ = runtime.MemProfile(records, true)
	var stack []uintptr
	most := farmMemory / 16 // anything less means that C code holds the memory
	for at := range records {
		record := &records[at]
		if at < count && record.AllocObjects > 0 && !farmIsMutator(record.Stack()) {
			if size := record.InUseBytes() + record.AllocBytes/record.AllocObjects; size > most {
				most, stack = size, record.Stack()
			}
		}
	}
	var calls []string
	for frames, more := runtime.CallersFrames(stack), stack != nil; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		call := fmt.Sprintf("%s(...)\n\t%s:%d", frame.Function, frame.File, frame.Line)
		calls = append([]string{call}, calls...)
	}
	if calls == nil {
		calls = farmCalls()
	}
	farmReport("memory", calls)
}

func farmIsMutator(stack []uintptr) bool {
	for _, counter := range stack {
		if strings.HasPrefix(runtime.FuncForPC(counter).Name(), "internal/fuzz.(*mutator)") {
			return true
		}
	}
	return false
}

func farmReport(heading string, calls []string) {
	farmReporting.Lock()
	text := "\nfuzzfarm: " + heading + "\ngoroutine 1 [running]:\n"
	for at := len(calls) - 1; at >= 0; at-- {
		text += calls[at] + "\n"
	}
	os.Stderr.WriteString(text + "\n")
	farmSaveCoverage()
	syscall.Exit(farmExitCode)
}
