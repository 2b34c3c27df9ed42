package file

import (
	"encoding/base64"
	"strings"
	"testing"
)

const tenantT = "{tenant: {prefix: t.}}"

// encryptEntry returns an encrypt filter with a fixed key and these settings.
func encryptEntry(t *testing.T, settings string) string {
	keys := write(t, "k "+base64.StdEncoding.EncodeToString(make([]byte, 32)))
	return "{encrypt: {readers: ['*'], key-file: '" + keys + "', " + settings + "}}"
}

func accessEntry(rules string) string { return "{access: {rules: [" + rules + "]}}" }

func maskEntry(topic, paths string) string {
	return "{mask: {rules: [{topics: ['" + topic + "'], remove: [" + paths + "]}]}}"
}

func TestCheckExaminesTheChain(t *testing.T) {
	const add, remove, covered = `begin with "t.": add this prefix`, "remove the prefix", "rule 2 cannot match"
	for _, c := range [][]string{ // the message, and the filters
		{"", tenantT, maskEntry("a", "x"), encryptEntry(t, "topics: [a]"), accessEntry("{topics: [b]}")},
		{"", tenantT, accessEntry("{allow: true, topics: [t.a, '*b']}, {topics: ['*']}"), `{policy: {names: 't\..+'}}`},
		{add, tenantT, accessEntry("{allow: true, topics: [a*]}")},
		{add, tenantT, "{shadow: {topics: [a], upstream: ['127.0.0.1:2']}}"},
		{fatal + add, tenantT, "{policy: {names: 'a.+'}}"},
		{fatal + add, tenantT, encryptEntry(t, "topics: [a], copies: [{topic: a, from: b}]")},
		{fatal + remove, encryptEntry(t, "topics: [t.a]"), tenantT},
		{"", maskEntry(`\t.a`, "x"), tenantT},
		{fatal + "move mask before encrypt", encryptEntry(t, "topics: [a*]"), tenantT, maskEntry("ab", "x")},
		{fatal + "move mask before encrypt", encryptEntry(t, "topics: [a]"), maskEntry("*", "x")},
		{"", encryptEntry(t, "topics: [a]"), maskEntry("b*", "x")},
		{"", encryptEntry(t, "topics: [a]"), "{mask: {rules: [{topics: [a], part: key, remove: [x]}]}}"},
		{fatal + "headers: they have no effect", tenantT, encryptEntry(t, "topics: ['*']"), encryptEntry(t, "topics: [a], headers: [h]")},
		{fatal + "headers: they have no effect", encryptEntry(t, "topics: [ab]"), tenantT, encryptEntry(t, "topics: [a*], headers: [h]")},
		{"", tenantT, encryptEntry(t, "topics: [a]"), encryptEntry(t, "topics: [t.a, b], headers: [h]")},
		{"compression: the list is empty", "{policy: {compression: []}}"},
		{fatal + "not a regular expression", maskEntry(".*", "x")},
		{fatal + "is not supported", maskEntry("a", "'x[1:2]'")},
		{"topics: the list is empty", accessEntry("{allow: true, topics: []}")},
		{covered, accessEntry("{allow: true, topics: [a*]}, {topics: [ab*, ac]}")},
		{covered, tenantT, accessEntry("{allow: true, topics: [t.*]}, {topics: [a]}")},
		{"", accessEntry("{allow: true, topics: ['a?']}, {topics: [a*]}")},
		{"", accessEntry("{allow: true, clients: [c], topics: [a]}, {topics: [a]}")},
	} {
		checkWarning(t, "filters: ["+strings.Join(c[1:], ", ")+"]", c[0])
	}
}

func TestShadowGetsNoPlaintext(t *testing.T) {
	const leaks = fatal + "would get the plaintext"
	shadow := func(keys string) string { return "{shadow: {upstream: ['127.0.0.1:2'], " + keys + "}}" }
	for _, c := range [][]string{ // the message, and the filters
		{leaks, shadow("topics: [a]"), encryptEntry(t, "topics: [b, a]")},
		{leaks, shadow("topics: ['*']"), encryptEntry(t, "topics: [a]")},
		{leaks, shadow("topics: ['eu.*']"), encryptEntry(t, "topics: ['*.cards']")},
		{leaks, shadow("topics: [a]"), tenantT, encryptEntry(t, "topics: [t.a]")},
		{leaks, tenantT, shadow("topics: [t.a]"), encryptEntry(t, "topics: [a]")},
		{leaks, encryptEntry(t, "topics: [b]"), shadow("topics: ['*']"), encryptEntry(t, "topics: [a]")},
		{leaks, encryptEntry(t, "topics: [a]"), shadow("topics: [a]"), encryptEntry(t, "topics: [a], headers: [h]")},
		{"", shadow("topics: [a], plaintext: true"), encryptEntry(t, "topics: [a]")},
		{"", encryptEntry(t, "topics: [a]"), shadow("topics: [a]")},
		{"", encryptEntry(t, "topics: [a]"), shadow("topics: ['*']"), encryptEntry(t, "topics: [a]")},
		{"", shadow("topics: [a, 'eu.*', '*.log']"), encryptEntry(t, "topics: [b, 'us.*.cards']")},
	} {
		checkWarning(t, "filters: ["+strings.Join(c[1:], ", ")+"]", c[0])
	}
}

func TestUnmatchedPatternsFailClosed(t *testing.T) {
	for pattern, advice := range map[string]string{
		".*": "write ['*']", "^customers$": "write ['customers']", "customers|orders": "write ['customers', 'orders']",
		"customers, orders": "write ['customers', 'orders']", `^(a\.b.*|c)$`: "write ['a.b*', 'c']", "(a|b)c": "for any of them",
	} {
		topics := "topics: ['" + pattern + "']"
		for _, protecting := range []string{
			maskEntry(pattern, "x"), encryptEntry(t, topics), accessEntry("{" + topics + "}"),
			"{schemas: {registry: ['http://127.0.0.1:1'], " + topics + "}}",
		} {
			checkWarning(t, "filters: ["+protecting+"]", fatal+advice)
		}
		checkWarning(t, "filters: ["+accessEntry("{allow: true, "+topics+"}")+"]", advice)
		checkWarning(t, "filters: [{shadow: {upstream: ['127.0.0.1:2'], "+topics+"}}]", advice)
	}
}
