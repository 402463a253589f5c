module github.com/DataDog/go-sqllexer

go 1.25
