package weburl

import (
	"net/http"
	"strings"
	"testing"
)

func TestFindProxy(t *testing.T) {
	for _, c := range []struct{ options, url, want string }{
		{"-Dhttps.proxyHost=proxy.corp -Dhttps.proxyPort=3128", "https://login.example.com/keys", "http://proxy.corp:3128"},
		{"-Dhttps.proxyHost=proxy.corp", "https://login.example.com/keys", "http://proxy.corp:443"},
		{"-Dhttps.proxyHost=proxy.corp", "https://localhost:8443/keys", ""},
		{"-Dhttps.proxyHost=proxy.corp -Dhttp.nonProxyHosts=*.example.com|other", "https://login.example.com/keys", ""},
		{"-Dhttp.proxyHost=proxy.corp", "http://login.example.com/keys", "http://proxy.corp:80"},
	} {
		t.Setenv("KAFKA_OPTS", c.options)
		r, err := http.NewRequest(http.MethodGet, c.url, nil)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if proxy, err := FindProxy(r); err != nil {
			t.Error(err)
		} else if proxy != nil {
			got = proxy.String()
		}
		if got != c.want {
			t.Errorf("%s for %s: %q, want %q", c.options, c.url, got, c.want)
		}
	}
}

// The expected values are those of ProxySelector.getDefault().select in OpenJDK 17.0.15.
func TestNonProxyHostsAsInJava(t *testing.T) {
	const (
		all = "localhost LocalHost 127.0.0.1 127.9.9.9 [::1] [0:0:0:0:0:0:0:1] 0.0.0.0 [::0] [::] [::2] " +
			"a.example.com example.com other a.localhost"
		loopback = "localhost LocalHost 127.0.0.1 127.9.9.9 [::1] 0.0.0.0 [::0]"
	)
	for list, want := range map[string]string{
		"unset": loopback, "": "", "|": loopback, "*": all, "**": all,
		"other": loopback + " other", "OTHER": loopback + " other", "othe?": loopback,
		"*.example.com|other": loopback + " a.example.com other",
		"*example.com":        loopback + " a.example.com example.com",
		"*exam*":              loopback + " a.example.com example.com",
		"a.*":                 loopback + " a.example.com a.localhost",
		"a.*.com":             loopback, "[::2]": loopback + " [::2]", "::2": loopback,
	} {
		options := "-Dhttps.proxyHost=proxy.corp"
		if list != "unset" {
			options += " -Dhttp.nonProxyHosts=" + list
		}
		t.Setenv("KAFKA_OPTS", options)
		var direct []string
		for host := range strings.FieldsSeq(all) {
			r, err := http.NewRequest(http.MethodGet, "https://"+host+"/", nil)
			if err != nil {
				t.Fatal(err)
			}
			if proxy, err := FindProxy(r); err == nil && proxy == nil {
				direct = append(direct, host)
			}
		}
		if got := strings.Join(direct, " "); got != want {
			t.Errorf("with %q, the direct hosts are %q, want %q", list, got, want)
		}
	}
}
