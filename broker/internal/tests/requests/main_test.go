package requests_test

import (
	"os"
	"testing"

	"weir/broker/internal/testbed"
	"weir/wal/vfs/vfstest"
)

const raceEnabled = testbed.RaceEnabled

func TestMain(m *testing.M) { os.Exit(vfstest.Main(m)) }
