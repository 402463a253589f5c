// Package ledger has one bug of each kind, for the tests of the Go engine.
package ledger

import (
	"os"
	"strings"
)

var hoard [][]byte

func account(name string, number int) byte {
	if number > 40 && strings.Contains(name, "#") {
		return name[number]
	}
	return 0
}

func first(name string) byte { return name[0] }

// Book fails for an empty name, and for a name with # and a large number.
func Book(name string, number int) byte { return first(name) + account(name, number) }

func descend(depth int) int { return descend(depth+1) + 1 }

func idle(turn int) int { return len(strings.Repeat("x", turn%7)) }

func spin() {
	for turn := 0; ; turn++ {
		idle(turn)
	}
}

func wait() { <-make(chan int) }

func reserve() { hoard = append(hoard, make([]byte, 3<<30)) }

func fill() {
	for {
		hoard = append(hoard, []byte(strings.Repeat("x", 1<<20)))
	}
}

func quit() { os.Exit(7) }

func background() {
	go func() { panic("lost goroutine") }()
	wait()
}

// Obey fails in the way that its command names.
func Obey(command string) {
	switch command {
	case "descend":
		descend(0)
	case "spin":
		spin()
	case "wait":
		wait()
	case "reserve":
		reserve()
	case "fill":
		fill()
	case "quit":
		quit()
	case "leave":
		os.Exit(0)
	case "background":
		background()
	}
}
