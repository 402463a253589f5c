// This file is added to the package internal/fuzz. After each execution, Go looks at every counter
// twice. Nearly all are zero, so these replacements skip eight at a time.

package fuzz

import (
	"bytes"
	"math/bits"
	"unsafe"
)

// farmWordsOf returns the whole words of some counters.
func farmWordsOf(counters []byte) []uint64 {
	if len(counters) < 8 {
		return nil
	}
	return unsafe.Slice((*uint64)(unsafe.Pointer(&counters[0])), len(counters)/8)
}

// farmSnapshot does the work of SnapshotCoverage: it rounds each counter down to a power of two.
func farmSnapshot() {
	counters := coverage()
	words := farmWordsOf(counters)
	rounded := farmWordsOf(coverageSnapshot)[:len(words)]
	for at, word := range words {
		if word != 0 {
			word = farmRounded(word)
		}
		rounded[at] = word
	}
	for at := 8 * len(words); at < len(counters); at++ {
		coverageSnapshot[at] = byte(farmRounded(uint64(counters[at])))
	}
}

// farmEdges returns the number of counters that are not zero.
func farmEdges(counters []byte) int {
	return len(counters) - bytes.Count(counters, []byte{0})
}

// farmRounded keeps the highest bit of each byte.
func farmRounded(word uint64) uint64 {
	word |= word >> 1 & 0x7f7f7f7f7f7f7f7f
	word |= word >> 2 & 0x3f3f3f3f3f3f3f3f
	word |= word >> 4 & 0x0f0f0f0f0f0f0f0f
	return word &^ (word >> 1 & 0x7f7f7f7f7f7f7f7f)
}

// farmNewBits does the work of countNewCoverageBits.
func farmNewBits(base, snapshot []byte) (count int) {
	words := farmWordsOf(snapshot)
	known := farmWordsOf(base)[:len(words)]
	for at, word := range words {
		if word &^= known[at]; word != 0 {
			count += bits.OnesCount64(word)
		}
	}
	for at := 8 * len(words); at < len(snapshot); at++ {
		count += bits.OnesCount8(snapshot[at] &^ base[at])
	}
	return count
}
