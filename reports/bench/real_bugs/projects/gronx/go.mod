module github.com/adhocore/gronx

go 1.25
