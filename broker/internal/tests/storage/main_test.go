package storage_test

import (
	"os"
	"testing"

	"weir/broker/internal/tests/testbed"
)

func TestMain(m *testing.M) { os.Exit(testbed.Main(m)) }
