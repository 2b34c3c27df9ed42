package testwait

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// failing is a test that expects to fail.
type failing struct {
	testing.TB
	message string
}

func (f *failing) Fatal(args ...any) { f.Fatalf("%s", fmt.Sprint(args...)) }

func (f *failing) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestWaitsEnd(t *testing.T) {
	for want, wait := range map[string]func(testing.TB){
		"until it rains": func(t testing.TB) { Condition(t, "it rains", func() bool { return false }) },
		"deadline exceeded": func(t testing.TB) {
			For(t, func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &failing{TB: t}
			began := time.Now()
			var waiting sync.WaitGroup
			waiting.Go(func() { wait(f) })
			waiting.Wait()
			if took := time.Since(began); took < Limit || !strings.Contains(f.message, want) {
				t.Errorf("failed after %v with %q, want %q", took, f.message, want)
			}
		})
	}
}
