package file

import (
	"log/slog"
	"strings"
	"testing"

	"weir/proxy/filter"
)

// fatal marks a mistake with which the proxy must not start.
const fatal = "fatal: "

// checkWarning verifies that a cluster with these lines starts, and that both the checks and the log
// report want. If want is empty, they must report nothing. If it begins with fatal, the start must fail.
func checkWarning(t *testing.T, lines, want string) {
	t.Helper()
	name := write(t, "clusters:\n- upstream: [\"127.0.0.1:1\"]\n  listen: 127.0.0.1:0\n  "+lines+"\n")
	var log strings.Builder
	f, err := ReadLogged(name, slog.New(slog.NewTextHandler(&log, nil)))
	if want, isFatal := strings.CutPrefix(want, fatal); isFatal {
		for _, err := range []error{err, Check(name)} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", lines, err, want)
			}
		}
		return
	}
	if err != nil {
		t.Errorf("%s: does not start: %v", lines, err)
		return
	}
	f.Close()
	logged := strings.ReplaceAll(log.String(), `\"`, `"`)
	if !strings.Contains(logged, want) || (want != "") != strings.Contains(logged, "level=ERROR") {
		t.Errorf("%s: logged %q, want %q", lines, logged, want)
	}
	_, withPorts := Source{Name: name}.CheckPorts(t.Context())
	for _, err := range []error{Check(name), withPorts} {
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the check returns %v, want %q", lines, err, want)
		}
	}
}

// These values are accepted, but not silently.
func TestCautions(t *testing.T) {
	for lines, want := range map[string]string{
		"base-port: 19100.7":                                          `:4: the value "19100.7" counts as 19100`,
		"base-port: 1.91e4":                                           "",
		"filters: [{read-only: {groups: ''}}]":                        `the value "" counts as false`,
		"filters: [{read-only: ~}]":                                   "",
		"standby:":                                                    "this key has no value",
		"filters: [" + accessEntry("~") + "]":                         "this element is empty",
		"filters: [{policy: {names: ''}}]":                            "it has no rules",
		"filters: [{policy: {min-partitions: 3, max-partitions: 2}}]": "a minimum is above its maximum",
		"filters: [{rate-limit: {requests-per-second: .nan, bytes-per-second: 1}}]":         "counts as NaN",
		"filters: [{read-only: {clients: ['.*']}}]":                                         "list each id",
		"filters: [" + maskEntry("a", "'x, y'") + "]":                                       "list each path",
		"filters: [{mask: {user: u, rules: [{topics: [a], remove: [b.*]}]}}]":               "user has no effect without registry",
		"filters: [" + encryptEntry(t, "topics: [a], headers: [a|b]") + "]":                 "list each name",
		"filters: [" + encryptEntry(t, "topics: [a], copies: [{topic: a*, from: b}]") + "]": "names, not patterns",
		"principals-file: " + write(t, "ssl.principal.maping.rules=DEFAULT"):                "did you mean ssl.principal.mapping.rules?",
		"principals-file: " + write(t, "log.dirs=x\nplugin.size=1"):                         "",
	} {
		name := write(t, "clusters:\n- upstream: ['127.0.0.1:1']\n  listen: 127.0.0.1:0\n  "+lines+"\n")
		var log strings.Builder
		must(ReadLogged(name, slog.New(slog.NewTextHandler(&log, nil)))).Close()
		printed := strings.Join(must(Source{Name: name}.CheckPorts(t.Context())), "\n")
		for _, got := range []string{strings.ReplaceAll(log.String(), `\"`, `"`), printed} {
			if !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Errorf("%s: got %q, want %q", lines, got, want)
			}
		}
	}
	checkWarning(t, "filters: ["+encryptEntry(t, "topics: [a], headers: [pii-*]")+"]", fatal+"* is no wildcard here")
	checkWarning(t, "sasl: {mechanisms: [OAUTHBEARER], settings-file: "+write(t, "sasl.oauthbearer.expected.audiance=a")+"}",
		fatal+"did you mean sasl.oauthbearer.expected.audience?")
}

type warningFilter []string

func (warningFilter) Hooks() []filter.Hook { return nil }

func (f warningFilter) Warnings() []string { return f }

func TestWarningsOfFilters(t *testing.T) {
	filterFactories["warning"] = newFactory(func(c []string) (warningFilter, error) { return c, nil })
	defer delete(filterFactories, "warning")
	checkWarning(t, "filters: [{warning: []}]", "")
	checkWarning(t, "filters: [{warning: [first, second]}]", "filter warning: second")
	err := Check(write(t, "clusters:\n- upstream: [a:1]\n  listen: :1\n  mode: x\n  filters: [{warning: [first]}]\n"))
	if err == nil || !strings.Contains(err.Error(), ":4: invalid mode") || !strings.Contains(err.Error(), ":5: filter warning") {
		t.Errorf("the check does not list both mistakes: %v", err)
	}
}

func TestVariablesInSecretsOfFilters(t *testing.T) {
	for _, begin := range []string{
		"filters: [{schemas: {registry: ['http://127.0.0.1:1'], topics: [a], user: u, ",
		"filters: [{mask: {registry: ['http://127.0.0.1:1'], rules: [{topics: [a], remove: [b]}], user: u, ",
	} {
		checkWarning(t, begin+"password: '${NAME}'}}]", "password: variables such as ${NAME} are not expanded: use password-file")
		checkWarning(t, begin+"password: 'a$b'}}]", "")
		checkWarning(t, begin+"password-file: "+write(t, "${NAME}\n")+"}}]", "")
		if err := Check(write(t, "clusters:\n- upstream: [a:1]\n  listen: :1\n  "+begin+"password-file: /none}}]\n")); err == nil {
			t.Errorf("%s: password-file is not read", begin)
		}
	}
}
