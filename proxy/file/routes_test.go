package file

import (
	"strings"
	"testing"
)

// Mistakes in routes are reported with the line of the key.
func TestRouteProblems(t *testing.T) {
	const up = ", upstream: ['b:1']"
	for text, want := range map[string]string{
		"[{topics: [x]" + up + "}]":                                           "",
		"[{topics: [x]}]":                                                     "5: route 1: no upstream address is configured",
		"[{topics: [x], upstream: [b]}]":                                      `5: route 1: invalid upstream "b": want host:port`,
		"[{upstream: ['b:1']}]":                                               "5: route 1: the route has no topics",
		"\n  - {topics: [x]" + up + "}\n  - {topics: [x]" + up + "}":          `7: route 2: the topic "x" is listed twice`,
		"[{topics: ['x*y']" + up + "}]":                                       `5: route 1: invalid topic "x*y"`,
		"[{topics: [ä]" + up + "}]":                                           `5: route 1: invalid topic "ä"`,
		"[{topics: ['']" + up + "}]":                                          `5: route 1: "" is not a valid topic name`,
		"[{topics: [__consumer_offsets]" + up + "}]":                          "5: route 1: __consumer_offsets belongs to each cluster",
		"[{topic: x" + up + "}]":                                              `5: unknown key "topic": want one of topics, renamed`,
		"[{renamed: [{topic: 'a*', upstream-topic: b}]" + up + "}]":           `5: route 1: "a*" and "b" must both end with *, or neither`,
		"[{topics: [b], renamed: [{topic: a, upstream-topic: b}]" + up + "}]": `under two names: as "a" and as "b"`,
		"[{topics: [x]" + up + ", upstream-sasl: {mechanism: PLAIN}}]":        "5: route 1: upstream: SASL needs a user",
		"[{topics: [x]" + up + ", upstream-proxy: b}]":                        "5: upstream-proxy: want",
		"[{topics: [x]" + up + ", upstream-tls: {ca: /none}}]":                "5: ",
		"x": "5: want a list here",
	} {
		err := Check(write(t, "clusters:\n- upstream: ['a:1']\n  listen: :1\n  mode: single\n  routes: "+text+"\n"))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	err := Check(write(t, "clusters:\n- upstream: ['a:1']\n  listen: :1\n  routes:\n  - {topics: [x], upstream: ['b:1']}\n"))
	if err == nil || !strings.Contains(err.Error(), "4: routes need mode single") {
		t.Error(err)
	}
}
