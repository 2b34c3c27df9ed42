package compose

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/manual"
)

const kafkasData = "/var/lib/kafka/data"

// change edits the only broker of a project.
func (h *history) change(edit func(*types.ServiceConfig)) {
	s := h.Services["broker"]
	edit(&s)
	h.Services["broker"] = s
}

// The last image without Debian leaves data that the current one continues, wherever the volume is.
func TestUpgradeImage(t *testing.T) {
	const commit, old = "cb38d5a", "weir-compat-cb38d5a"
	p := newProject(t, oneNode.file) // skips without Docker
	source, context := t.TempDir(), t.TempDir()
	compat.ExtractCommit(t, commit, source, "Dockerfile", "deploy")
	if out, err := exec.Command(filepath.Join(source, "deploy", "layout"), context, compat.BuildCommit(t, commit)).CombinedOutput(); err != nil {
		t.Fatalf("deploy/layout of %s: %v\n%s", commit, err, out)
	}
	p.docker("build", "-q", "-t", old, context)
	t.Cleanup(func() { p.must(exec.Command("docker", "rmi", old).Run()) })

	for name, x := range map[string]struct{ kind, target, user string }{
		"the image's own":   {},
		"anonymous":         {kind: "anonymous", target: kafkasData},
		"named":             {kind: "named", target: "/data"},
		"named for Kafka":   {kind: "named", target: kafkasData},
		"named at a parent": {kind: "named", target: "/var/lib/kafka"},
		"named for Bitnami": {kind: "named", target: "/bitnami", user: "1001"},
		"bind mount":        {kind: "bind", target: kafkasData},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir() // removed after the containers
			h := newHistory(t, oneNode)
			h.change(func(s *types.ServiceConfig) {
				s.Image, s.User, s.Volumes = old, x.user, nil
				delete(s.Environment, "KAFKA_LOG_DIRS")
				switch x.kind {
				case "anonymous":
					s.Volumes = []types.ServiceVolumeConfig{{Type: types.VolumeTypeVolume, Target: x.target}}
				case "bind":
					s.User = strconv.Itoa(os.Getuid())
					s.Volumes = []types.ServiceVolumeConfig{{Type: types.VolumeTypeBind, Source: dir, Target: x.target}}
				}
			})
			if x.kind == "named" {
				h.mount("broker", types.ServiceVolumeConfig{Type: types.VolumeTypeVolume, Source: "kept", Target: x.target})
			}
			h.up()
			h.fill()
			h.change(func(s *types.ServiceConfig) { s.Image = testImage })
			h.up()
			h.check()
		})
	}
}

// The manual's two procedures for the records in the anonymous volume of a replaced image.
func TestAnonymousVolumeOfReplacedImage(t *testing.T) {
	const original = "weir-compat-with-volume"
	p := newProject(t, oneNode.file) // skips without Docker
	context := t.TempDir()
	p.must(os.WriteFile(filepath.Join(context, "Dockerfile"), []byte("FROM "+testImage+"\nVOLUME "+kafkasData), 0o600))
	p.docker("build", "-q", "-t", original, context)
	t.Cleanup(func() { p.must(exec.Command("docker", "rmi", original).Run()) })
	root, err := compat.Root()
	p.must(err)
	text := manual.Section(t, manual.Read(t, root, "operate/image.md"), "Keep the records in an anonymous volume")
	blocks := manual.Blocks(text, "yaml")

	// follow switches to Weir's image, with the volumes that a block of the page lists.
	follow := func(h *history, block string) {
		file, err := loader.LoadWithContext(h.t.Context(), types.ConfigDetails{ConfigFiles: []types.ConfigFile{{Content: []byte(block)}}},
			func(o *loader.Options) { o.SetProjectName(h.Name, true) })
		h.must(err)
		h.Volumes = file.Volumes
		h.change(func(s *types.ServiceConfig) { s.Image, s.Volumes = testImage, file.Services["kafka"].Volumes })
		h.up()
	}
	start := func(t *testing.T) *history {
		h := newHistory(t, oneNode)
		h.change(func(s *types.ServiceConfig) { s.Image, s.Volumes = original, nil })
		h.up()
		h.fill()
		h.noteVolumes()
		return h
	}
	t.Run("keep", func(t *testing.T) {
		h := start(t)
		follow(h, blocks[0])
		h.check()
		if log := h.compose("logs"); strings.Contains(log, "is stored in the container's own files") {
			t.Errorf("the broker warns despite its volume:\n%s", log)
		}
	})
	t.Run("too late", func(t *testing.T) {
		h := newHistory(t, oneNode)
		h.change(func(s *types.ServiceConfig) {
			s.Volumes = nil
			delete(s.Environment, "KAFKA_LOG_DIRS")
		})
		h.up()
		h.fill()
		follow(h, blocks[0])
		remedy := h.awaitLog(`the records in /data are not served.* set (\w+)=(/\w+)`)
		h.setVariable(remedy[1], remedy[2], "broker")
		h.up()
		h.check()
	})
	t.Run("find", func(t *testing.T) {
		h := start(t)
		h.change(func(s *types.ServiceConfig) { s.Image = testImage })
		h.up()
		h.awaitLog(kafkasData + " is stored in the container's own files")
		h.awaitCluster(1, false)
		// The filters keep the command away from the volumes of other projects.
		search := strings.NewReplacer("dangling=true", "dangling=true -f name="+strings.Join(h.volumes, " -f name="),
			" weir ", " "+testImage+" ").Replace(manual.Blocks(text, "sh")[0])
		out, err := exec.Command("sh", "-c", search).CombinedOutput()
		volume, topics, _ := strings.Cut(string(out), ":")
		if err != nil || strings.Count(topics, "\n") != 1 || !strings.Contains(topics, checkedTopic) {
			t.Fatalf("%s: %v, and no single volume with the topic in\n%s", search, err, out)
		}
		follow(h, strings.ReplaceAll(blocks[1], "VOLUME", volume))
		h.check()
	})
}
