package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/schema/remote"
)

// newTestClient returns a client for a registry that has these answers, by method and path. It also
// returns the requests that the registry has got.
func newTestClient(
	t *testing.T, answers map[string]string, firstURLs ...string,
) (c *Client, requests *[]string) {
	t.Helper()
	requests = &[]string{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := r.Method + " " + r.URL.RequestURI()
		*requests = append(*requests, request)
		answer, ok := answers[request]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			answer = `{"error_code": 40401, "message": "nothing is here"}`
		}
		fmt.Fprint(w, answer)
	}))
	t.Cleanup(server.Close)
	return New(remote.Config{URLs: append(firstURLs, server.URL+"/")}, nil), requests
}

// TestReferences encodes a value whose schema needs another one, which needs a third.
func TestReferences(t *testing.T) {
	c, requests := newTestClient(t, map[string]string{
		"GET /schemas/ids/7": `{
			"schema": "{\"type\":\"record\",\"name\":\"A\",\"fields\":[{\"name\":\"b\",\"type\":\"B\"}]}",
			"references": [{"name": "B", "subject": "b/1", "version": 1}]}`,
		"GET /subjects/b%2F1/versions/1?deleted=true": `{
			"schema": "{\"type\":\"record\",\"name\":\"B\",\"fields\":[{\"name\":\"c\",\"type\":\"C\"}]}",
			"references": [{"name": "C", "subject": "c", "version": 2}]}`,
		"GET /subjects/c/versions/2?deleted=true": `{
			"schema": "{\"type\":\"enum\",\"name\":\"C\",\"symbols\":[\"X\",\"Y\"]}"}`,
	})
	for range 2 {
		s, err := c.Get(t.Context(), 7, "")
		if err != nil {
			t.Fatal(err)
		}
		data, err := s.Encode(json.RawMessage(`{"b": {"c": "Y"}}`))
		if err != nil || string(data) != "\x00\x00\x00\x00\x07\x02" {
			t.Errorf("got %q, %v", data, err)
		}
		back, err := s.Decode(data)
		if err != nil || string(back) != `{"b":{"c":"Y"}}` {
			t.Errorf("got %s, %v", back, err)
		}
	}
	if len(*requests) != 3 {
		t.Errorf("a known schema is requested again: %q", *requests)
	}
}

// TestNextAddress uses a registry of which the first address does not answer.
func TestNextAddress(t *testing.T) {
	silent := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		panic(http.ErrAbortHandler)
	}))
	defer silent.Close()
	answers := map[string]string{"GET /schemas/ids/1": `{"schema": "\"int\""}`}
	c, _ := newTestClient(t, answers, silent.URL)
	if _, err := c.Get(t.Context(), 1, ""); err != nil {
		t.Error(err)
	}
	var refused *Error
	if _, err := c.Get(t.Context(), 2, ""); !errors.As(err, &refused) || refused.Code != 40401 {
		t.Errorf("got %v", err)
	}
}

// TestTooManyReferences gets schemas that need each other without an end.
func TestTooManyReferences(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next := strings.Count(r.URL.Path, "x") + 1
		fmt.Fprintf(w, `{"schema": "\"int\"", "references": [
			{"name": %[1]q, "subject": %[1]q, "version": 1}]}`, strings.Repeat("x", next))
	}))
	defer server.Close()
	_, err := New(remote.Config{URLs: []string{server.URL}}, nil).Get(t.Context(), 1, "")
	if err == nil || !strings.Contains(err.Error(), "more than 200") {
		t.Errorf("got %v", err)
	}
}
