package deletions

import (
	"os"
	"testing"

	"weir/wal/vfs/vfstest"
)

func TestMain(m *testing.M) { os.Exit(vfstest.Main(m)) }
