package chaos

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) {
	if os.Getenv(envTeller) != "" { // run as a producer of TestBank
		if err := teller(); err != nil {
			fmt.Println("error", err)
			os.Exit(1)
		}
		return
	}
	compat.Main(m)
}

// number returns the value of an environment variable, or short if it is not set.
func number(t *testing.T, variable string, short int) int {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return short
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s: %q is not a positive number", variable, text)
	}
	return n
}

// span returns the duration in an environment variable, or short if it is not set.
func span(t *testing.T, variable string, short time.Duration) time.Duration {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return short
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		t.Fatalf("%s: %q is not a positive duration like 10m", variable, text)
	}
	return d
}
