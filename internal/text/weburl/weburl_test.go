package weburl

import (
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"http://registry:8081":   "",
		"HTTPS://host/path?q=1":  "",
		"http://[::1]:80/x":      "",
		"http://u:hush@host":     "",
		"":                       "must begin with",
		"host:80":                "must begin with",
		"ftp://host":             "must begin with",
		"http:":                  "no host",
		"http:host":              "no host",
		"http:///path":           "no host",
		"https://:80":            "no host",
		"http://host:/":          "no port after the colon",
		"http://host:0":          "from 1 to 65535",
		"http://host:65536":      "from 1 to 65535",
		"http://host:port":       "invalid port",
		"http://[::1/x":          "missing ']'",
		"http://host/\nx":        "control character",
		"http://u:hush@host:x/y": "not a URL",
	} {
		u, err := Parse(text)
		if want == "" {
			if err != nil || u.Host == "" {
				t.Errorf("%q: %v, %v", text, u, err)
			}
			continue
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
