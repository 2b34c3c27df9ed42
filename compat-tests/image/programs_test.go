package image

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"
)

// Health checks and init scripts find the real programs, also through other programs and interpreters.
func TestPrograms(t *testing.T) {
	name := image(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c, err := testcontainers.Run(ctx, name, testcontainers.WithWaitStrategy(wait.ForLog("Kafka Server started")))
	testcontainers.CleanupContainer(t, c)
	if err != nil {
		t.Fatal(err)
	}
	for _, script := range []string{
		`echo '{"schema":"\"string\""}' >/tmp/schema.json &&
			curl -sf -H 'Content-Type: application/json' -d @/tmp/schema.json localhost:8081/subjects/a/versions | grep -P '"id":\d'`,
		`curl -si -X PUT -H 'Content-Type: application/json' -d '{"compatibility":"NONE"}' localhost:8081/config | grep --quiet '^HTTP/1.1 200'`,
		`wget -q -T 5 -O- http://localhost:8081/subjects | grep '"a"'`,
		`timeout 20 nc -z localhost 9092 && ! nc -z localhost 9 && timeout 20 nc localhost 9092 </dev/null`,
		`printf '#!/usr/bin/env sh\nnc -z localhost 9092\n' >/tmp/check && chmod +x /tmp/check && /tmp/check`,
		`nohup pgrep weir && getent hosts localhost && openssl rand -hex 1 && netstat -ltn | grep :9092`,
		`netstat -tlnp | grep -E ':9092 .* [0-9]+/'`,
		`test "$(echo -n a; echo -e 'b\tc'; echo 'd\ne')" = "$(printf 'ab\tc\nd\ne')"`,
		`test "$(id -u):$HOME" = 1000:/tmp && touch /home/appuser/file`,
	} {
		shell(ctx, t, c, script)
	}
}

// A shell as the first process passes SIGTERM on, whichever entrypoint it calls.
func TestStopUnderShell(t *testing.T) {
	name := image(t)
	for _, command := range []string{"/__cacert_entrypoint.sh /etc/kafka/docker/run", "/docker-entrypoint.sh start", "weir broker & wait"} {
		t.Run(command, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			c, err := testcontainers.Run(ctx, name, testcontainers.WithCmd("sh", "-u", "-c", "true; "+command+"; true"),
				testcontainers.WithWaitStrategy(wait.ForLog("Kafka Server started")))
			testcontainers.CleanupContainer(t, c)
			if err != nil {
				t.Fatal(err)
			}
			if err := c.Stop(ctx, new(time.Minute)); err != nil {
				t.Fatal(err)
			}
			if log := docker(t, "", "logs", c.GetContainerID()); !strings.Contains(log, "msg=stopping") {
				t.Errorf("the broker has not received the signal:\n%s", log)
			}
			docker(t, "", "cp", c.GetContainerID()+":/data/.kafka_cleanshutdown", t.TempDir()) // the broker writes it last
		})
	}
}

// Testcontainers' command sees the start script before Docker has closed it.
func TestBusyStartScript(t *testing.T) {
	const script = "/tmp/testcontainers_start.sh"
	id := strings.TrimSpace(docker(t, "", "run", "-d", "--network=none", image(t), "sh", "-c",
		"while [ ! -f "+script+" ]; do sleep 0.1; done; "+script+"; code=$?; touch /tmp/failed; exit $code"))
	t.Cleanup(func() { docker(t, "", "rm", "-fv", id) })
	docker(t, "", "exec", "-d", id, "sh", "-c", `exec 3>/tmp/new; printf '#!/bin/bash\nexit 7\n' >&3; chmod +x /tmp/new; mv /tmp/new `+script+
		`; until [ -e /tmp/failed ]; do sleep 0.1 3>&-; done`)
	if code := docker(t, "", "wait", id); code != "7\n" {
		t.Errorf("the container has exited with %swant the script's 7:\n%s", code, docker(t, "", "logs", id))
	}
}

// Weir's commands take precedence over Debian's programs, but not over the user's.
func TestOwnCommandsComeFirst(t *testing.T) {
	for _, command := range []string{"groups", "users"} {
		if out := docker(t, "", "run", "--rm", "--network=none", image(t), command, "--help"); !strings.Contains(out, "weir "+command) {
			t.Errorf("%s --help printed:\n%s", command, out)
		}
	}
	const script = `printf '#!/bin/sh\necho mine' | install /dev/stdin /usr/local/bin/produce && /entrypoint.sh produce`
	if out := docker(t, "", "run", "--rm", "--network=none", "--user=0", image(t), "sh", "-c", script); out != "mine\n" {
		t.Errorf("a user's script with the name of a command printed:\n%s", out)
	}
}

// Debian's tools work in a derived image, and an upgrade of dash keeps the image's sh.
func TestDerivedImage(t *testing.T) {
	const derived = "weir-compat-derived"
	docker(t, "FROM "+image(t)+`
USER root
RUN useradd -m tester && apt-get update && apt-get install -y --reinstall --no-install-recommends dash jq less
USER tester`, "build", "-q", "-t", derived, "-")
	t.Cleanup(func() { docker(t, "", "rmi", derived) })
	docker(t, "", "run", "--rm", "--network=none", derived, "sh", "-ec",
		`echo 1 | jq .; less --version | grep ^less; test "$BASH_VERSION"; test "$(id -un)" = tester; weir version`)
}

// docker runs a command of Docker with some input, and returns its output. It also works during a test's cleanup.
func docker(t *testing.T, input string, args ...string) string {
	t.Helper()
	cmd := exec.Command("docker", args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("docker %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}
