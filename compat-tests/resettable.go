package compat

import (
	"io"
	"net/http"
	"os"
	"testing"
)

// StartResettable starts a broker like Start. A POST request to url resets the broker. Kafka cannot
// be reset, so the test is skipped if the suites run against Kafka.
func StartResettable(t testing.TB) (b *Broker, url string) {
	t.Helper()
	if os.Getenv(envKafka) != "" {
		t.Skip("Kafka has no reset")
	}
	ports, err := freePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	address := "127.0.0.1:" + ports[0]
	return Start(t, "reset.enable=true", "http.listeners="+address), "http://" + address + "/reset"
}

// Reset resets the broker with this url.
func Reset(t testing.TB, url string) {
	t.Helper()
	resp, err := http.Post(url, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		reason, _ := io.ReadAll(resp.Body) // the status is enough to fail
		t.Fatalf("POST /reset: %s: %s", resp.Status, reason)
	}
}
