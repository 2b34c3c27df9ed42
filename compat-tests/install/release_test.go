package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

const releaseTest = `package shop

import (
	"testing"

	"MODULE/broker/brokertest"
	weirtest "MODULE/testing/go"
)

func TestLibrary(t *testing.T) { brokertest.Start(t) }

func TestBinary(t *testing.T) {
	kafka := weirtest.Start(t, weirtest.Options{})
	kafka.Produce("orders", weirtest.NewRecord{Value: []byte("tea")})
	if got := kafka.Records("orders"); len(got) != 1 {
		t.Errorf("got %v", got)
	}
}
`

// After the owner has pushed the tags of make release, Go's commands work without replace.
func TestRelease(t *testing.T) {
	const module = "git.example.com/you/weir.git" // with the suffix, Go asks no web server for the repository
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	origin, owner, user, bin := compat.Publish(t, root), t.TempDir(), t.TempDir(), t.TempDir()
	author := []string{"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@example.com", "GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@example.com"}
	run(t, owner, nil, "git", "clone", "-q", origin, ".")
	state := func() string {
		return run(t, owner, nil, "sh", "-c", "git rev-parse HEAD main && git status --porcelain")
	}
	before := state()
	warning, push, _ := strings.Cut(run(t, owner, author, "make", "-s", "release", "MODULE="+module, "VERSION=1.2.3"), "1.2.3, run: ")
	if !strings.Contains(warning, "Go will look for this release at "+module) {
		t.Errorf("no warning that origin has another address: %q", warning)
	}
	run(t, owner, nil, "sh", "-c", push)
	if after := state(); after != before {
		t.Errorf("make release has changed the checkout from\n%sto\n%s", before, after)
	}
	for arguments, want := range map[string]string{
		"release VERSION=1.2.4":                           "MODULE=",
		"release VERSION=1.2.4 MODULE=https://" + module:  "without a scheme",
		"release VERSION=v1.2.4 MODULE=" + module:         "the form 1.2.3",
		"release VERSION=2.0.0 MODULE=" + module:          "below 2.0.0",
		"release VERSION=1.2.3 MODULE=" + module:          "the tag v1.2.3 exists",
		"release VERSION=1.2.4 MODULE=github.com/o/w.git": "omit .git",
		"publish VERSION=1.2.3":                           "not the commit of make release",
	} {
		if got := run(t, owner, author, "sh", "-c", "! make -s "+arguments); !strings.Contains(got, want) {
			t.Errorf("make %s printed %q, want %q", arguments, got, want)
		}
	}
	// Other strings can be stored, such as the prefix of a remote log's keys.
	if diff := run(t, owner, nil, "git", "diff", "main", "v1.2.3", "--", "broker/internal/remote/tier/objects.go"); strings.Contains(diff, "\n+\treturn") {
		t.Errorf("the release changes more than imports:\n%s", diff)
	}

	setting := func(name string) string { return strings.TrimSpace(run(t, root, nil, "go", "env", name)) }
	env := append(compat.InsteadOfReadme(origin), "GOBIN="+bin, "WEIR_BINARY=", "PATH="+bin+":"+os.Getenv("PATH"), "CGO_ENABLED=0",
		"GOPROXY=file://"+setting("GOMODCACHE")+"/cache/download,"+setting("GOPROXY"), "GOMODCACHE="+t.TempDir(),
		"GOPRIVATE=git.example.com", "GOSUMDB=off", "GOFLAGS=-modcacherw -trimpath")
	run(t, user, env, "go", "install", module+"/cmd/weir@latest")
	if got := run(t, user, nil, filepath.Join(bin, "weir"), "version"); !strings.HasPrefix(got, "weir 1.2.3, ") {
		t.Errorf("weir version printed %q", got)
	}
	if err := os.WriteFile(filepath.Join(user, "shop_test.go"), []byte(strings.ReplaceAll(releaseTest, "MODULE", module)), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, user, env, "sh", "-ec", "go mod init shop; go get "+module+"/testing/go "+module+"/broker/brokertest; go test -vet=off; go mod verify")
	if got := run(t, user, nil, "cat", "go.mod"); strings.Contains(got, "replace") || strings.Count(got, module+" v1.2.3")+strings.Count(got, "/testing/go v1.2.3") != 2 {
		t.Errorf("want both modules at v1.2.3, without replace:\n%s", got)
	}
}
