// This file is added to the package testing for Go 1.23 and later.

package testing

import "internal/runtime/exithook"

func farmWatchExit() {
	exithook.Add(exithook.Hook{F: farmExiting, RunOnFailure: true})
}
