// This file is added to the package testing for versions of Go that have no exit hooks.

package testing

func farmWatchExit() {}
