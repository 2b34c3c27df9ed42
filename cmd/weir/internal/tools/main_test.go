package tools

import (
	"os"
	"testing"

	"weir/internal/testkit/testenv"
)

func TestMain(m *testing.M) {
	testenv.Clear()
	os.Exit(m.Run())
}
