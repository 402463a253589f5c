//go:build fuzzfarm

// This file passes a Go server's comparison operands to fuzzfarm, and lets a build with
// -d=libfuzzer link without cgo. A build with coverage adds it to the server's main package.
// Outside fuzzfarm, the server runs as usual.
//
// The compiler instruments this file too. A comparison of integers or strings in a hook would call
// the hook again, so the hooks use only arithmetic, Booleans and pointers.

package main

import (
	"os"
	"strconv"
	"syscall"
	"unsafe"
)

type fuzzfarmOperand struct {
	size  uint8
	bytes [31]uint8
}

// fuzzfarmMemory has the layout of `struct shared` in fuzzfarm_coverage.c.
type fuzzfarmMemory struct {
	_             [2<<22 + 4096]uint8
	entryCount    uint64
	entriesOfSite [1 << 12]uint8
	isLogged      [1 << 14]bool
	entries       [1 << 11][2]fuzzfarmOperand
}

const (
	fuzzfarmMix            = 0x9e3779b97f4a7c15
	fuzzfarmNumbersPerSite = 16
	fuzzfarmStringsPerSite = 128
)

var (
	fuzzfarmShared *fuzzfarmMemory
	fuzzfarmTruth  = [2]bool{false, true}
)

func init() {
	if id, err := strconv.Atoi(os.Getenv("FUZZFARM_COVERAGE_V1")); err == nil {
		if address, _, errno := syscall.Syscall(syscall.SYS_SHMAT, uintptr(id), 0, 0); errno == 0 {
			fuzzfarmShared = *(**fuzzfarmMemory)(unsafe.Pointer(&address))
		}
	}
}

// fuzzfarmLess returns a < b for numbers below 1<<63.
//
//go:nosplit
//go:norace
func fuzzfarmLess(a, b uint64) bool { return fuzzfarmTruth[(a-b)>>63] }

// fuzzfarmIsLogging returns false if the log is full. fuzzfarm marks it so while it has no use for
// the operands.
//
//go:nosplit
//go:norace
func fuzzfarmIsLogging() bool {
	return fuzzfarmShared != nil && fuzzfarmLess(fuzzfarmShared.entryCount, 1<<11)
}

// fuzzfarmEntry returns the log entry for a comparison, or nil if it is a repeat or its site has
// used up its share.
//
//go:nosplit
//go:norace
func fuzzfarmEntry(site uint, hash, share uint64) *[2]fuzzfarmOperand {
	shared := fuzzfarmShared
	used := &shared.entriesOfSite[uint64(site)*fuzzfarmMix>>52]
	isLogged, index := &shared.isLogged[hash>>50], shared.entryCount
	if *isLogged || !fuzzfarmLess(uint64(*used), share) || !fuzzfarmLess(index, 1<<11) {
		return nil
	}
	*used++
	*isLogged = true
	shared.entryCount = index + 1
	return &shared.entries[index]
}

//go:nosplit
//go:norace
func fuzzfarmNumbers(a, b uint64, site uint) {
	if difference := a ^ b; !fuzzfarmIsLogging() || !fuzzfarmTruth[(difference|-difference)>>63] {
		return
	}
	if pair := fuzzfarmEntry(site, (a*fuzzfarmMix^b)*fuzzfarmMix, fuzzfarmNumbersPerSite); pair != nil {
		size := uint8(1)
		for fuzzfarmLess(0, (a|b)>>(8*size)) {
			size *= 2
		}
		pair[0].size, pair[1].size = size, size
		*(*uint64)(unsafe.Pointer(&pair[0].bytes)) = a
		*(*uint64)(unsafe.Pointer(&pair[1].bytes)) = b
	}
}

// fuzzfarmStore copies the start of a text into an operand, and returns the hash with it added.
//
//go:norace
func fuzzfarmStore(operand *fuzzfarmOperand, text string, hash uint64) uint64 {
	for i := uint64(0); fuzzfarmLess(i, uint64(len(text))) && fuzzfarmLess(i, 31); i++ {
		operand.bytes[i] = text[i]
		operand.size++
		hash = (hash ^ uint64(text[i])) * fuzzfarmMix
	}
	return (hash + 1) * fuzzfarmMix
}

//go:linkname fuzzfarmStrings runtime.libfuzzerHookStrCmp
//go:norace
func fuzzfarmStrings(a, b string, site uint) {
	if !fuzzfarmIsLogging() {
		return
	}
	var first, second fuzzfarmOperand
	hash := fuzzfarmStore(&second, b, fuzzfarmStore(&first, a, 0))
	if pair := fuzzfarmEntry(site, hash, fuzzfarmStringsPerSite); pair != nil {
		pair[0], pair[1] = first, second
	}
}

//go:linkname fuzzfarmEqualFold runtime.libfuzzerHookEqualFold
func fuzzfarmEqualFold(a, b string, site uint) { fuzzfarmStrings(a, b, site) }

//go:linkname fuzzfarmCmp1 runtime.libfuzzerTraceCmp1
//go:nosplit
func fuzzfarmCmp1(a, b uint8, site uint) { fuzzfarmNumbers(uint64(a), uint64(b), site) }

//go:linkname fuzzfarmCmp2 runtime.libfuzzerTraceCmp2
//go:nosplit
func fuzzfarmCmp2(a, b uint16, site uint) { fuzzfarmNumbers(uint64(a), uint64(b), site) }

//go:linkname fuzzfarmCmp4 runtime.libfuzzerTraceCmp4
//go:nosplit
func fuzzfarmCmp4(a, b uint32, site uint) { fuzzfarmNumbers(uint64(a), uint64(b), site) }

//go:linkname fuzzfarmCmp8 runtime.libfuzzerTraceCmp8
//go:nosplit
func fuzzfarmCmp8(a, b uint64, site uint) { fuzzfarmNumbers(a, b, site) }

//go:linkname fuzzfarmConstCmp1 runtime.libfuzzerTraceConstCmp1
//go:nosplit
func fuzzfarmConstCmp1(a, b uint8, site uint) { fuzzfarmNumbers(uint64(a), uint64(b), site) }

//go:linkname fuzzfarmConstCmp2 runtime.libfuzzerTraceConstCmp2
//go:nosplit
func fuzzfarmConstCmp2(a, b uint16, site uint) { fuzzfarmNumbers(uint64(a), uint64(b), site) }

//go:linkname fuzzfarmConstCmp4 runtime.libfuzzerTraceConstCmp4
//go:nosplit
func fuzzfarmConstCmp4(a, b uint32, site uint) { fuzzfarmNumbers(uint64(a), uint64(b), site) }

//go:linkname fuzzfarmConstCmp8 runtime.libfuzzerTraceConstCmp8
//go:nosplit
func fuzzfarmConstCmp8(a, b uint64, site uint) { fuzzfarmNumbers(a, b, site) }
