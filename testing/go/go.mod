module weir/testing/go

go 1.27.0
