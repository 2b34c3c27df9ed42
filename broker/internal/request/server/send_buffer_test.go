package server

import (
	"testing"
	"testing/fstest"
)

func TestSendBufferIsNeverBelowAutotuning(t *testing.T) {
	for limit, want := range map[string]int{"212992\n": 0, "4194304\n": 4 << 20, "": 0} {
		sysctl := fstest.MapFS{"core/wmem_max": {Data: []byte(limit)}, "ipv4/tcp_wmem": {Data: []byte("4096\t16384\t4194304\n")}}
		if got := largerSendBuffer(sysctl); got != want {
			t.Errorf("wmem_max %q: got %d, want %d", limit, got, want)
		}
	}
}
