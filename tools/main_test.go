package tools

import (
	"os"
	"testing"

	"weir/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.Clear()
	os.Exit(m.Run())
}
