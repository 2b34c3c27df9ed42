package repeats

import (
	"sync"
	"time"
)

// maxKeys limits the number of stored keys. When it is exceeded, all of them are removed.
const maxKeys = 1000

// Filter remembers when each key was logged. The zero value is ready to use. It is safe for
// concurrent use.
type Filter struct {
	mu   sync.Mutex
	last map[string]time.Time
}

// IsNew reports whether a key was not logged within an interval. If so, it records that the key is
// logged now.
func (f *Filter) IsNew(now time.Time, interval time.Duration, key string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if logged, ok := f.last[key]; ok && now.Sub(logged) < interval {
		return false
	}
	if len(f.last) > maxKeys || f.last == nil {
		f.last = map[string]time.Time{}
	}
	f.last[key] = now
	return true
}
