module weir/testing/go

go 1.21
