package ledger

import (
	"os"
	"strings"
	"testing"
)

func FuzzBook(f *testing.F) {
	for _, file := range []string{"testdata/greeting.txt", "../shared.txt"} {
		text, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(text)+"#", 1, true)
	}
	f.Add("", 5, true)
	f.Fuzz(func(t *testing.T, name string, number int, _ bool) { Book(name, number) })
}

func FuzzObey(f *testing.F) {
	f.Fuzz(func(t *testing.T, command string) {
		switch command {
		case "error":
			t.Errorf("totals differ: %d", len(command))
			t.Log("cleaning up")
		case "fatal":
			t.Fatalf("cannot balance %q", command)
		}
		Obey(command)
	})
}

func FuzzQuiet(f *testing.F) {
	f.Fuzz(func(t *testing.T, data []byte) { strings.Fields(string(data)) })
}

func FuzzSkips(f *testing.F) {
	f.Fuzz(func(t *testing.T, data []byte) { t.Skip() })
}

func FuzzUnready(f *testing.F) {
	f.Fatal("the database is missing")
}
