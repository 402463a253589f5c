//go:build go1.21

// This program offers the module's code to fuzzfarm's target sql. Replace each unfilled() with
// your calls.
//
// A result is a string, []byte, a number, a bool, nil for null, an error as an error value, or a
// slice, map or struct as a list. An error as the second result rejects the input, and a panic is
// a crash.
package main

import (
	"bufio"
	"edge"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"reflect"
	"runtime/debug"
	"sort"
	"strconv"
	"strings"
)

var operations = "normalize"

// Return the statement without its literals, as text.
func normalize(sql string) (any, error) {
	return edge.Normalize(sql), nil
}

// The rest speaks version 1 of fuzzfarm's protocol, and needs no change.

var errUnfilled = errors.New("fill it in, in fuzz/fuzz_sql/main.go")

func unfilled() (any, error) { return nil, errUnfilled }

func fuzzfarmAnswer(words []string) (any, error) {
	switch words[0] {
	case "normalize":
		return normalize(textIn(words[2]))
	}
	return unfilled()
}

func bytesIn(word string) []byte {
	data, _ := hex.DecodeString(word[1:])
	return data[:len(data):len(data)] // spare capacity would hide a slice that is out of range
}

func textIn(word string) string { return string(bytesIn(word)) }

func numberIn(word string) int64 {
	number, _ := strconv.ParseInt(word, 10, 64)
	return number
}

// writeValue appends the words of a result.
func writeValue(line *strings.Builder, value reflect.Value) {
	if value.IsValid() && value.CanInterface() {
		if err, isError := value.Interface().(error); isError {
			fmt.Fprintf(line, " e%x", err.Error())
			return
		}
	}
	var items []reflect.Value
	switch value.Kind() {
	case reflect.Invalid, reflect.Func, reflect.Chan:
		line.WriteString(" null")
		return
	case reflect.Interface, reflect.Pointer:
		writeValue(line, value.Elem())
		return
	case reflect.String:
		fmt.Fprintf(line, " s%x", value.String())
		return
	case reflect.Slice, reflect.Array:
		if value.Kind() == reflect.Slice && value.Type().Elem().Kind() == reflect.Uint8 {
			fmt.Fprintf(line, " x%x", value.Bytes())
			return
		}
		for index := 0; index < value.Len(); index++ {
			items = append(items, value.Index(index))
		}
	case reflect.Struct:
		for index := 0; index < value.NumField(); index++ {
			items = append(items, value.Field(index))
		}
	case reflect.Map:
		keys := value.MapKeys()
		sort.Slice(keys, func(a, b int) bool { return fmt.Sprint(keys[a]) < fmt.Sprint(keys[b]) })
		for _, key := range keys {
			items = append(items, key, value.MapIndex(key))
		}
	case reflect.Bool:
		fmt.Fprintf(line, " %t", value.Bool())
		return
	case reflect.Float32, reflect.Float64:
		fmt.Fprintf(line, " %+.17e", value.Float())
		return
	default:
		if value.CanInt() {
			fmt.Fprintf(line, " %d", value.Int())
		} else {
			fmt.Fprintf(line, " %d", value.Uint())
		}
		return
	}
	line.WriteString(" [")
	for _, item := range items {
		writeValue(line, item)
	}
	line.WriteString(" ]")
}

func main() {
	requests, err := os.Open(os.Getenv("FUZZFARM_REQUESTS"))
	if err != nil {
		panic("fuzzfarm starts this program")
	}
	replies, _ := os.OpenFile(os.Getenv("FUZZFARM_REPLIES"), os.O_WRONLY, 0)
	debug.SetMaxStack(256 << 20) // an endless recursion then ends before the limit on memory
	// This makes reading block, which is faster than waiting in the poller.
	requests.Fd()
	fmt.Fprintln(replies, "fuzzfarm 1 go", operations)
	lines := bufio.NewScanner(requests)
	lines.Buffer(nil, 1<<30)
	for lines.Scan() {
		words := strings.Split(lines.Text(), " ")
		var line strings.Builder
		if result, err := fuzzfarmAnswer(words); err == errUnfilled {
			fmt.Fprintf(&line, "error s%x", err.Error())
		} else if err != nil {
			fmt.Fprintf(&line, "reject s%x", err.Error())
		} else {
			line.WriteString("ok")
			writeValue(&line, reflect.ValueOf(result))
		}
		fmt.Fprintln(replies, line.String())
	}
}
