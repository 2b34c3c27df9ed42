package container

import (
	"strings"
	"testing"

	"weir/internal/text/remedy"
)

func TestRemediesFitTheMount(t *testing.T) {
	id := strings.Repeat("ab", 32)
	const find = "--entrypoint find $(docker inspect -f '{{.Image}}' abababababab) /v/data -mindepth 1 -maxdepth 1 -exec rm -r '{}' '+'\n"
	for name, test := range map[string]struct{ mount, want, not string }{
		"named":     {"/docker/volumes/app_kafka/_data /v/data", "docker volume rm app_kafka\n", " -v "},
		"anonymous": {"/docker/volumes/" + id + "/_data /v/data", "-v " + id + ":/v/data kafka\n", "volume rm"},
		"parent":    {"/docker/volumes/app_kafka/_data /v", find, "volume rm"},
		"bind":      {"/srv/app/data /v/data", find, "volume rm"},
		"none":      {"/docker/volumes/other/_data /v/dat", "docs/operate/troubleshooting.md): /v/data is not on a volume", "compose run"},
	} {
		text := Refusal{
			Remedies: []remedy.Remedy{remedy.Recover{}, remedy.StartEmpty}, Dirs: []string{"/v/data"}, Self: Node{1, "kafka", true},
			mounts: "1 0 0:1 / / rw\n2 1 8:1 " + test.mount + " rw\n3 1 8:1 /docker/containers/" + id + "/hostname /etc/hostname rw\n",
		}.forCompose()
		if !strings.Contains(text, test.want) || strings.Contains(text, test.not) || !strings.Contains(text, "docker rm -fv "+id[:12]+"\n") {
			t.Errorf("%s: want the container's id, %q and no %q in:\n%s", name, test.want, test.not, text)
		}
	}
}

func TestRemediesSpareOtherNodes(t *testing.T) {
	for name, test := range map[string]struct {
		remedy          remedy.Remedy
		host, want, not string
	}{
		"no deletion by a guessed name": {remedy.StartEmpty, "kafka", "ps -aq SERVICE)", "kafka"},
		"the original keeps running":    {remedy.Recover{NewCluster: true}, "copy", "stop copy\n", "stop\n"},
		"a host is no shell text":       {remedy.Recover{}, "a;b", " SERVICE1\n", "a;b"},
		"one directory is lost whole":   {remedy.Recover{IfSplit: true}, "kafka", "", "recover"},
	} {
		text := Refusal{Remedies: []remedy.Remedy{test.remedy}, Dirs: []string{"/data"}, Self: Node{1, test.host, true},
			mounts: "2 1 8:1 /srv/data /data rw\n"}.forCompose()
		if !strings.Contains(text, test.want) || strings.Contains(text, test.not) {
			t.Errorf("%s: want %q and no %q in:\n%s", name, test.want, test.not, text)
		}
	}
}

func TestRemedyPrefersANode(t *testing.T) {
	for prefer, want := range map[int32]string{
		1:  "--standby first\n    docker compose run --rm --no-deps --use-aliases -e WEIR_RECOVER='--restore --prefer 1' second\n",
		4:  "--standby added\n    docker compose run --rm --no-deps --use-aliases -e WEIR_RECOVER='--restore --prefer 4' second\n",
		-1: "WEIR_RECOVER='--restore' second\n",
	} {
		text := Refusal{Remedies: []remedy.Remedy{remedy.Recover{Prefer: &prefer, Host: "added"}}, Dirs: []string{"/data"},
			Self: Node{2, "second", true}, Others: []Node{{1, "first", true}}, mounts: "2 1 8:1 /srv/data /data rw\n"}.forCompose()
		if !strings.Contains(text, want) {
			t.Errorf("want %q in:\n%s", want, text)
		}
	}
}

func TestVariablesOfAMessage(t *testing.T) {
	got := Refusal{Message: "set node.id, log.dirs or --kafka-data=keep, not meta.properties", Environ: []string{"KAFKA_CFG_BROKER_ID=2"}}.listVariables()
	if want := "In this container, node.id is KAFKA_CFG_BROKER_ID, log.dirs is KAFKA_LOG_DIRS, --kafka-data is WEIR_KAFKA_DATA.\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
