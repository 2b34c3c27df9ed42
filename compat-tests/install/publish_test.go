package install

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	compat "weir/compat-tests"
)

// publishStep returns the step Publish of a job of the tag's workflow, as a script for a directory of make dist.
func publishStep(t *testing.T, root, job, files string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, ".github", "workflows", "dist.yml"))
	if err != nil {
		t.Fatal(err)
	}
	var workflow struct {
		Jobs map[string]struct {
			Steps []struct{ Name, Run string }
		}
	}
	if err := yaml.Unmarshal(text, &workflow); err != nil {
		t.Fatal(err)
	}
	for _, step := range workflow.Jobs[job].Steps {
		if step.Name == "Publish" {
			return strings.ReplaceAll(step.Run, "bin/dist", "'"+files+"'")
		}
	}
	t.Fatalf("the job %s has no step Publish", job)
	return ""
}

// The workflow publishes a release to indexes on loopback, from which the packages install by name.
func TestPublish(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	other := "darwin/arm64"
	if runtime.GOOS == "darwin" {
		other = "linux/amd64"
	}
	files := dist(t, "1.2.3", other)
	t.Run("PyPI", func(t *testing.T) { publishWheels(t, root, files) })
	t.Run("npm", func(t *testing.T) { publishNodePackages(t, root, files) })
}

func publishWheels(t *testing.T, root, files string) {
	dir, stored, address := t.TempDir(), t.TempDir(), compat.FreeAddress(t)
	bin := filepath.Join(dir, "env", "bin")
	run(t, dir, nil, "python3", "-m", "venv", "env")
	run(t, dir, nil, bin+"/pip", "install", "uv==0.14.1", "pypiserver==2.4.3")
	host, port, _ := net.SplitHostPort(address)
	pypi := startIndex(t, address, exec.Command(bin+"/pypi-server", "run", "--host", host, "--port", port,
		"--authenticate", ".", "--passwords", ".", "--disable-fallback", stored))
	env := slices.Concat(pypi.env, []string{"UV_PUBLISH_URL=" + pypi.url + "/", "PATH=" + bin + ":" + os.Getenv("PATH")})
	step := publishStep(t, root, "pypi", files)

	run(t, root, append(env, "ACTIONS_ID_TOKEN_REQUEST_TOKEN=another"), "bash", "-c", "! "+step)
	run(t, root, env, "bash", "-ec", step)
	if wheels, err := os.ReadDir(stored); err != nil || len(wheels) != 2 {
		t.Errorf("the index has %v (error: %v), want a wheel for each platform", wheels, err)
	}

	run(t, dir, env, bin+"/pip", "install", "--isolated", "--no-cache-dir", "--cert", pypi.ca,
		"--index-url", pypi.url+"/simple/", "weir-testing")
	quickStart(t, dir, bin+"/weir", "broker")
}

const verdaccioConfig = `
storage: ./storage
max_body_size: 100mb
packages:
  "**": {access: $all, publish: $all}
`

func publishNodePackages(t *testing.T, root, files string) {
	dir, address := t.TempDir(), compat.FreeAddress(t)
	run(t, dir, nil, "npm", "install", "--no-audit", "--prefix", ".", "verdaccio@6.10.4")
	config := filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(config, []byte(verdaccioConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	npm := startIndex(t, address, exec.Command(dir+"/node_modules/.bin/verdaccio", "--config", config, "--listen", address))
	env := slices.Concat(npm.env, []string{"npm_config_registry=" + npm.url, "npm_config_userconfig=" + dir + "/none",
		"npm_config_cafile=" + npm.ca, "npm_config_cache=" + t.TempDir(), "WEIR_BINARY="})
	step := publishStep(t, root, "npm", files)

	run(t, root, append(env, "ACTIONS_ID_TOKEN_REQUEST_TOKEN=another"), "bash", "-c", "! "+step)
	run(t, root, env, "bash", "-ec", step)
	if got := run(t, root, env, "bash", "-ec", step); strings.Count(got, "is already published") != 3 {
		t.Errorf("a second run printed %q, want it to skip three packages", got)
	}
	for _, version := range []string{"1.3.0-rc.1", "1.1.9"} {
		other := t.TempDir()
		run(t, root, []string{"WEIR_VERSION=" + version, "WEIR_BINARY=" + config}, "node", "testing/node/pack.mjs", other) // any file
		run(t, root, env, "bash", "-ec", publishStep(t, root, "npm", other))
	}
	if got := run(t, dir, env, "npm", "view", "weir-testing", "repository.url"); got != "git+https://git.example.com/you/weir.git\n" {
		t.Errorf("the package names the repository %q, which trusted publishing would reject", got)
	}

	user := t.TempDir()
	run(t, user, env, "npm", "install", "--no-audit", "--prefix", ".", "--save-dev", "weir-testing")
	only(t, user, "node_modules", "weir-testing-*")
	weir := filepath.Join(user, "node_modules", ".bin", "weir")
	if got := run(t, user, env, weir, "version"); !strings.HasPrefix(got, "weir 1.2.3, ") {
		t.Errorf("weir version printed %q, want the highest release that is no prerelease", got)
	}
	if lock := run(t, user, nil, "cat", "package-lock.json"); strings.Count(lock, `"node_modules/weir-testing-`) != 2 {
		t.Errorf("the lock file does not have both platforms:\n%s", lock)
	}
}
