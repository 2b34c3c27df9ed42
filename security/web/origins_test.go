package web

import (
	"net/http"
	"testing"
)

func TestOrigins(t *testing.T) {
	const page = "https://app:3000"
	for _, x := range []struct {
		allowed        []string
		method, origin string
		status         int
		header         string // Access-Control-Allow-Origin
		methods        string
	}{
		{[]string{page}, "GET", page, 200, page, ""},
		{[]string{"*"}, "GET", page, 200, page, ""},
		{[]string{"*"}, "OPTIONS", page, http.StatusNoContent, page, "GET,POST,HEAD"},
		{[]string{page}, "GET", "https://other", http.StatusForbidden, "", ""},
		{[]string{page}, "OPTIONS", "https://other", http.StatusForbidden, "", ""},
		{nil, "GET", page, http.StatusForbidden, "", ""},
		{[]string{"*"}, "GET", "", 200, "", ""},
	} {
		url := start(t, Config{Addresses: []string{"127.0.0.1:0"}, Origins: x.allowed}).URLs()[0]
		q, err := http.NewRequest(x.method, url+"/page", nil)
		if err != nil {
			t.Fatal(err)
		}
		q.Header.Set("Access-Control-Request-Method", "POST")
		if x.origin != "" {
			q.Header.Set("Origin", x.origin)
		}
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != x.status ||
			resp.Header.Get("Access-Control-Allow-Origin") != x.header ||
			resp.Header.Get("Access-Control-Allow-Methods") != x.methods {
			t.Errorf("%+v: status %d, %v", x, resp.StatusCode, resp.Header)
		}
	}
}
