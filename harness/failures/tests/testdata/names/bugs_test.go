package bugs

import (
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func failsIf(condition bool) error {
	if condition {
		return errors.New(os.Getenv("BUG"))
	}
	return nil
}

func same(t *testing.T, ours, theirs bool) {
	t.Helper()
	if ours != theirs {
		t.Fatalf("%s differs", os.Getenv("BUG"))
	}
}

func roundTrip(t *testing.T, bug string) {
	t.Helper()
	require.NoError(t, failsIf(bug == "write"))
	require.NoError(t, failsIf(bug == "read"))
}

func checkSum(t *testing.T, bug string) {
	same(t, bug == "sum", false)
}

// Each bug runs when its name is in the environment.
func TestBugs(t *testing.T) {
	bug := os.Getenv("BUG")
	t.Logf("running %s", bug)
	assert.NotEqual(t, "soft", bug)
	assert.False(t, bug == "soft" || bug == "softer")
	err := failsIf(bug == "open" || bug == "reopen")
	if err != nil {
		t.Fatal(err)
	}
	err = failsIf(bug == "close")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]map[string]any{"nil": {"a": []int(nil)}, "one": {"a": 1}, "two": {"a": 2}}
	if row, isThere := rows[bug]; isThere {
		require.Equal(t, row, map[string]any{"a": 0})
	}
	roundTrip(t, bug)
	checkSum(t, bug)
	same(t, bug == "size", false)
	require.NoError(t, Decode(bug))
}
