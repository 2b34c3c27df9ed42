package cmdline

import (
	"os/exec"
	"strings"
	"testing"
)

func TestShellReadsTheSameWords(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("no POSIX shell") // as on Windows; the quotes are only for such shells
	}
	words := []string{"", "a b", "it's", `"q"`, "$HOME", "`id`", "*", "~", "#x", "=x", `a\b`, "a;b", "李雷", "a\nb", "a=b,c"}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s|' `+Join(words...)).Output()
	if want := strings.Join(words, "|") + "|"; err != nil || string(out) != want {
		t.Errorf("got %q, %v, want %q", out, err, want)
	}
}

func TestTarget(t *testing.T) {
	cluster := Target{Server: "k:1", Config: "my file"}
	for _, c := range [][2]string{
		{cluster.Command("groups", "a b"), "weir groups 'a b' -b k:1 --command-config 'my file'"},
		{Target{Registry: "u:secret@r:1"}.Command("schemas"), "weir schemas --schema-registry 'u:[hidden]@r:1'"},
		{Target{}.Command("doctor", "SSL://u:secret@k:1"), "weir doctor 'SSL://u:[hidden]@k:1'"},
		{cluster.Complete("Run weir cluster scrub, or weir check."), "Run weir cluster scrub -b k:1 --command-config 'my file', or weir check."},
		{cluster.Complete(cluster.Command("topics")), cluster.Command("topics")},
		{Target{}.Complete("see weir topics"), "see weir topics"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}
