package oauth

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const patience = 2 * time.Minute

func TestKeysOfFileAreReadAgain(t *testing.T) {
	a, b := newIssuer(t, "a"), newIssuer(t, "b")
	file := filepath.Join(t.TempDir(), "keys.json")
	keys := fileKeys(t, file, keySetJSON(t, a.public()))
	next := file + ".new"
	if err := os.WriteFile(next, keySetJSON(t, b.public()), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(next, file); err != nil {
		t.Fatal(err)
	}
	if len(keys.Find("b")) != 1 || len(keys.Find("a")) != 0 || len(keys.Find("")) != 1 {
		t.Error("the old keys are in use")
	}
	if err := os.WriteFile(file, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if len(keys.Find("b")) != 1 {
		t.Error("a file that cannot be read took the keys away")
	}
}

// An unknown key id makes the broker ask for new keys, but not at each token.
func TestKeysOfURL(t *testing.T) {
	a, b := newIssuer(t, "a"), newIssuer(t, "b")
	var asked atomic.Int32
	var current atomic.Value
	current.Store(keySetJSON(t, a.public()))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		_, _ = w.Write(current.Load().([]byte))
	}))
	defer server.Close()
	keys, err := openKeys(t, t.Output(), "jwks.endpoint.url="+server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer keys.Close()
	if len(keys.Find("a")) != 1 || asked.Load() != 1 {
		t.Fatal("the keys are not there")
	}
	current.Store(keySetJSON(t, a.public(), b.public()))
	for end := time.Now().Add(patience); len(keys.Find("b")) == 0; {
		if time.Now().After(end) {
			t.Fatal("the new key never came")
		}
	}
	// Another unknown id causes another request, and only one.
	for end := time.Now().Add(patience); asked.Load() < 3; keys.Find("c") {
		if time.Now().After(end) {
			t.Fatal("a new unknown id causes no request")
		}
	}
	for range 1000 {
		keys.Find("c")
	}
	if n := asked.Load(); n != 3 {
		t.Errorf("asked %d times", n)
	}
}

// The broker asks only the server that the operator named: a redirect is not followed.
func TestKeysFollowNoRedirectToOtherHosts(t *testing.T) {
	var asked atomic.Int32
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
	defer other.Close()
	server := httptest.NewServer(http.RedirectHandler(other.URL, http.StatusFound))
	defer server.Close()
	if _, err := openKeys(t, io.Discard, "jwks.endpoint.url="+server.URL, "jwks.endpoint.retry.backoff.ms=1", "jwks.endpoint.retry.backoff.max.ms=1"); err == nil || !strings.Contains(err.Error(), "302") || asked.Load() != 0 {
		t.Errorf("%v, asked %d times", err, asked.Load())
	}
}

// A redirect to the same host, port and scheme is followed, as Kafka does.
func TestKeysFollowRedirectToSameHost(t *testing.T) {
	keys := keySetJSON(t, newIssuer(t, "a").public())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/moved" {
			http.Redirect(w, r, "/moved", http.StatusFound)
			return
		}
		_, _ = w.Write(keys)
	}))
	defer server.Close()
	found, err := openKeys(t, io.Discard, "jwks.endpoint.url="+server.URL, "jwks.endpoint.retry.backoff.ms=1", "jwks.endpoint.retry.backoff.max.ms=1")
	if err != nil {
		t.Fatal(err)
	}
	found.Close()
}

// An issuer that starts together with the broker may not answer yet. Kafka asks four times before
// it gives up.
func TestIssuerThatStartsLater(t *testing.T) {
	for refusals, want := range map[int32]bool{0: true, 3: true, 4: false} {
		var asked atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if asked.Add(1) <= refusals {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			_, _ = w.Write(keySetJSON(t, newIssuer(t, "a").public()))
		}))
		log := &strings.Builder{}
		keys, err := openKeys(t, log, "jwks.endpoint.url="+server.URL, "jwks.endpoint.retry.backoff.ms=1", "jwks.endpoint.retry.backoff.max.ms=1")
		server.Close()
		if (err == nil) != want || asked.Load() != min(refusals+1, 4) {
			t.Errorf("after %d refusals: %v, asked %d times", refusals, err, asked.Load())
		}
		if err != nil && !strings.Contains(err.Error(), "status 503") || strings.Count(log.String(), "status 503") != int(min(refusals, 1)) {
			t.Errorf("after %d refusals: %v, log %s", refusals, err, log)
		}
		if err == nil {
			keys.Close()
		}
	}
}

// A wrong answer does not get better, so the broker does not ask again.
func TestIssuerWithoutKeySet(t *testing.T) {
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		_, _ = w.Write([]byte("<html>"))
	}))
	defer server.Close()
	if _, err := openKeys(t, t.Output(), "jwks.endpoint.url="+server.URL); err == nil || asked.Load() != 1 {
		t.Errorf("%v, asked %d times", err, asked.Load())
	}
}

func TestLocations(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"keys.json", "with space.json", "verbatim%20.json", "ü.json"} {
		if err := os.WriteFile(filepath.Join(dir, name), keySetJSON(t, newIssuer(t, "a").public()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for text, want := range map[string]string{
		"file://" + dir + "/keys.json":          "",
		"file:" + dir + "/keys.json":            "",
		"FILE://localhost" + dir + "/keys.json": "",
		" file://" + dir + "/keys.json ":        "",
		"file://" + dir + "/with%20space.json":  "",
		"file://" + dir + "/verbatim%20.json":   "",
		"file://" + dir + "/ü.json":             "",
		"file://" + dir + "/none.json":          "no such file",
		"file://" + dir:                         "directory",
		"file:keys.json":                        "absolute path",
		"file:./keys.json":                      "absolute path",
		"file://keys.json":                      "absolute path",
		"file:":                                 "absolute path",
		"file://":                               "absolute path",
		"keys.json":                             "must begin with file:///",
		"ftp://127.0.0.1/x":                     "must begin with file:///",
		"":                                      "no URL",
		" ":                                     "no URL",
		"://":                                   "missing protocol scheme",
		"127.0.0.1:1/x":                         "first path segment",
		"http:":                                 "no host",
		"http:///keys.json":                     "no host",
		"http://127.0.0.1:99999/keys.json":      "port",
		"http://127.0.0.1:port/keys.json":       "port",
		"http://ada:hush@127.0.0.1:x/keys.json": "not a URL",
		"https://ada:hush@127.0.0.1:0/keys.json ": "port",
	} {
		keys, err := openKeys(t, t.Output(), "jwks.endpoint.url="+text)
		if want == "" {
			if err != nil || len(keys.Find("a")) != 1 {
				t.Errorf("%q: %v", text, err)
			}
			continue
		}
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "sasl.oauthbearer.jwks.endpoint.url") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// A patient caller does not wait for an issuer that is down. The keys that it knows stay in use
// until the issuer answers.
func TestPatientCallerGetsKeysLater(t *testing.T) {
	a, b := newIssuer(t, "a"), newIssuer(t, "b")
	var up atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !up.Load() {
			http.Error(w, "starting", http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write(keySetJSON(t, b.public()))
	}))
	defer server.Close()
	known := fileKeys(t, filepath.Join(t.TempDir(), "keys.json"), keySetJSON(t, a.public()))
	for _, test := range []struct {
		known Keys
		want  int
	}{{nil, 0}, {known, 1}} {
		up.Store(false)
		keys, err := OpenKeys(t.Context(), Source{
			Get: settings("jwks.endpoint.url=" + server.URL), Log: slog.New(slog.DiscardHandler),
			Patient: true, Known: test.known,
		})
		if err != nil {
			t.Fatal(err)
		}
		if n := len(keys.Find("")); n != test.want {
			t.Errorf("%d keys, want %d", n, test.want)
		}
		up.Store(true)
		for end := time.Now().Add(patience); len(keys.Find("b")) == 0; {
			if time.Now().After(end) {
				t.Fatal("the keys never came")
			}
		}
		keys.Close()
	}
}

// roundTrip is an issuer in virtual time.
type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestNewKeyWorksImmediately(t *testing.T) {
	published := keySetJSON(t, newIssuer(t, "new").public())
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		var hangs atomic.Bool
		s := &keySet{url: "http://127.0.0.1/keys", log: slog.New(slog.DiscardHandler), quit: make(chan struct{}), wake: make(chan struct{}, 1)}
		s.client = &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
			if requests.Add(1); hangs.Load() {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			time.Sleep(time.Millisecond) // the latency
			return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(published))}, nil
		})}
		s.done.Add(1)
		go s.keepFresh(intervals{time.Hour, time.Second, time.Second})
		defer s.Close()

		var clients sync.WaitGroup
		for range 20 {
			clients.Go(func() {
				if len(s.Find("new")) != 1 {
					t.Error("one of the first tokens of a new key is rejected")
				}
			})
		}
		clients.Wait()
		if n := requests.Swap(0); n != 1 {
			t.Errorf("a new key causes %d requests", n)
		}
		for i := range 1000 {
			clients.Go(func() { s.Find(strconv.Itoa(i)) })
			time.Sleep(askPause / 100) // ten pauses in total
		}
		clients.Wait()
		if n := requests.Load(); n > 11 {
			t.Errorf("unknown ids cause %d requests in ten pauses", n)
		}
		hangs.Store(true)
		if len(s.Find("other")) != 0 || len(s.Find("new")) != 1 {
			t.Error("an issuer that does not respond changes the keys")
		}
	})
}
