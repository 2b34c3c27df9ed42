package file

import (
	"log/slog"
	"strings"
	"testing"

	"weir/proxy/filter"
)

// checkWarning verifies that a cluster with these lines starts, and that both the checks and the log
// report want. If want is empty, they must report nothing.
func checkWarning(t *testing.T, lines, want string) {
	t.Helper()
	name := write(t, "clusters:\n- upstream: [\"127.0.0.1:1\"]\n  listen: 127.0.0.1:0\n  "+lines+"\n")
	var log strings.Builder
	f, err := ReadLogged(name, slog.New(slog.NewTextHandler(&log, nil)))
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
