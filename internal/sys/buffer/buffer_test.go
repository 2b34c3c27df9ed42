package buffer

import "testing"

func TestClassesHold(t *testing.T) {
	last := 0
	for n := 1; n <= 1<<maxBits; n += 1 + n/7 {
		class, size := classOf(n)
		if size < n || class < 0 || class >= classes {
			t.Fatalf("%d bytes: got class %d with buffers of %d bytes", n, class, size)
		}
		if n > 1<<minBits && size > n+n/4+1 {
			t.Errorf("%d bytes: more than a fifth of a buffer of %d bytes is unused", n, size)
		}
		if size < last {
			t.Errorf("%d bytes: got a buffer of %d bytes, but fewer bytes got %d", n, size, last)
		}
		last = size
		if again, same := classOf(size); again != class || same != size {
			t.Fatalf("buffers of class %d have %d bytes, but this size belongs to class %d with %d bytes", class, size, again, same)
		}
	}
	if class, _ := classOf(1<<maxBits + 1); class != -1 {
		t.Errorf("a size above the largest class got class %d, want -1", class)
	}
}

func held(sizes ...int) (l *largeBuffers, all []*Buffer) {
	l = &largeBuffers{watch: true} // watch is set so that only the test calls age
	for _, n := range sizes {
		class, size := classOf(n)
		b := &Buffer{B: make([]byte, size), class: class}
		l.putBuffer(b)
		all = append(all, b)
	}
	return l, all
}

func TestLargeLastInFirstOut(t *testing.T) {
	l, all := held(1<<20, 1<<20, 3<<20)
	if b := l.get(all[0].class); b != all[1] {
		t.Error("get did not return the buffer that was put last")
	}
	if b := l.get(all[2].class); b != all[2] {
		t.Error("get did not return the buffer of its class")
	}
	if l.get(all[2].class) != nil {
		t.Error("get returned a buffer of an empty class")
	}
	if l.bytes != 1<<20 {
		t.Errorf("%d bytes are kept, want 1 MiB", l.bytes)
	}
}

func TestLargeIsBounded(t *testing.T) {
	l, _ := held(12<<20, 12<<20, 12<<20, 4<<20)
	if l.bytes != 28<<20 {
		t.Errorf("%d bytes are kept, want 28 MiB with a limit of %d bytes", l.bytes, maxLarge)
	}
}

// TestLargeAges checks that the second garbage collection drops the buffers that were not used
// since the first, and keeps the others.
func TestLargeAges(t *testing.T) {
	l, all := held(1<<20, 1<<20, 1<<20, 5<<20)
	l.age()
	if l.bytes != 8<<20 {
		t.Fatalf("%d bytes are kept after the first call of age, want all 8 MiB", l.bytes)
	}
	b := l.get(all[0].class)
	l.putBuffer(b)
	l.age()
	if l.bytes != 1<<20 {
		t.Fatalf("%d bytes are kept after the second call of age, want the 1 MiB that was used", l.bytes)
	}
	if l.get(b.class) != b {
		t.Error("age kept another buffer than the one that was used")
	}
	l.putBuffer(b)
	l.age()
	l.age()
	if l.bytes != 0 || l.watch {
		t.Errorf("%d bytes are kept and watch is %v, but no buffer was used", l.bytes, l.watch)
	}
}

func BenchmarkGetPut(b *testing.B) {
	for _, n := range []int{1 << 10, 1 << 20, 6 << 20} {
		b.Run(size(n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Get(n).Release()
			}
		})
	}
}

func size(n int) string {
	if n >= 1<<20 {
		return string(rune('0'+n>>20)) + " MiB"
	}
	return string(rune('0'+n>>10)) + " KiB"
}
