module github.com/netresearch/go-cron

go 1.25
