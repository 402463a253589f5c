// Package adapter offers the cron library in the form that the glue needs.
package adapter

import (
	"time"

	cron "github.com/netresearch/go-cron"
)

// Next returns the first matching time after another in milliseconds, or nil.
func Next(expression string, afterMs int64, zone string) (any, error) {
	place, err := time.LoadLocation(zone)
	if err != nil {
		return nil, err
	}
	schedule, err := cron.ParseStandard(expression)
	if err != nil {
		return nil, err
	}
	due := schedule.Next(time.UnixMilli(afterMs).In(place))
	if due.IsZero() {
		return nil, nil
	}
	return due.UnixMilli(), nil
}
