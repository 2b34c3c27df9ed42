package compose

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/testcontainers/testcontainers-go"
)

// project is a file of deploy/examples that the Compose program runs. Unlike with a stack, Compose
// decides which containers and volumes survive an edit.
type project struct {
	*types.Project
	t       *testing.T
	program []string
	path    string
	ports   map[string][]string // service and port, by the address that the file publishes
	actual  sync.Map            // the addresses that Docker has chosen instead
	volumes []string            // of earlier containers
}

func findCompose(t *testing.T) []string {
	for _, program := range [][]string{{"docker", "compose"}, {"docker-compose"}} {
		out, err := exec.Command(program[0], append(program[1:], "version")...).Output()
		if err == nil && strings.HasPrefix(string(out), "Docker Compose") { // version 1 prints docker-compose
			return program
		}
	}
	t.Skip("needs Docker Compose, version 2 or later")
	return nil
}

// newProject reads a file, and omits some services. It removes restart policies, which would hide an exit.
func newProject(t *testing.T, name string, omitted ...string) *project {
	t.Helper()
	testcontainers.SkipIfProviderIsNotHealthy(t)
	p := &project{t: t, program: findCompose(t), path: filepath.Join(t.TempDir(), "compose.yaml"), ports: map[string][]string{}}
	p.must(buildImage())
	options, err := cli.NewProjectOptions([]string{example(t, name)}, cli.WithName("weir-"+strings.ToLower(rand.Text()[:8])))
	p.must(err)
	loaded, err := options.LoadProject(t.Context())
	p.must(err)
	p.Project = loaded.WithServicesDisabled(omitted...)
	for name, s := range p.Services {
		ports := s.Ports
		s.Image, s.Restart, s.ContainerName, s.Ports = testImage, "", "", nil
		if name == zooKeeperService {
			p.must(buildZooKeeper())
			s.Image = zooKeeperImage
		}
		p.Services[name] = s
		for _, port := range ports {
			p.publish(name, port.Published, port.Target)
		}
	}
	p.save()
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := p.try("logs", "--no-color")
			t.Log(logs)
		}
		p.compose("down", "--volumes", "--timeout", "0")
		if len(p.volumes) > 0 {
			p.must(exec.Command("docker", append([]string{"volume", "rm", "--force"}, p.volumes...)...).Run())
		}
	})
	return p
}

func (p *project) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// publish makes dial connect localhost:published to a port of a service.
func (p *project) publish(service, published string, target uint32) {
	s := p.Services[service]
	s.Ports = append(s.Ports, types.ServicePortConfig{HostIP: "127.0.0.1", Target: target})
	p.Services[service] = s
	p.ports["localhost:"+published] = []string{service, fmt.Sprint(target)}
}

func (p *project) setVariable(name, value string, services ...string) {
	for _, service := range services {
		s := p.Services[service]
		s.Environment = types.MappingWithEquals{}.OverrideBy(s.Environment).OverrideBy(types.MappingWithEquals{name: &value})
		p.Services[service] = s
	}
}

func (p *project) save() {
	text, err := p.MarshalYAML()
	p.must(err)
	p.must(os.WriteFile(p.path, text, 0o600))
}

// try runs a command of Compose, and returns its standard output. It also works during the test's cleanup.
func (p *project) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	var errs strings.Builder
	c := exec.CommandContext(ctx, p.program[0], slices.Concat(p.program[1:], []string{"--file", p.path}, args)...)
	c.Stderr = &errs
	out, err := c.Output()
	if err != nil {
		err = fmt.Errorf("compose %s: %w\n%s", strings.Join(args, " "), err, &errs)
	}
	return strings.TrimSpace(string(out)), err
}

func (p *project) compose(args ...string) string {
	p.t.Helper()
	out, err := p.try(args...)
	p.must(err)
	return out
}

func (p *project) docker(args ...string) string {
	p.t.Helper()
	out, err := exec.CommandContext(p.t.Context(), "docker", args...).CombinedOutput()
	if err != nil {
		p.t.Fatalf("docker %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// up saves the file, and starts some services, or all.
func (p *project) up(services ...string) {
	p.t.Helper()
	p.save()
	p.compose(append([]string{"up", "-d"}, services...)...)
	p.actual.Clear()
}

func (p *project) down(flags ...string) {
	p.t.Helper()
	p.noteVolumes()
	p.compose(append([]string{"down"}, flags...)...)
}

// noteVolumes lets the cleanup find anonymous volumes that Compose is about to leave behind.
func (p *project) noteVolumes() {
	p.t.Helper()
	containers := strings.Fields(p.compose("ps", "--all", "--quiet"))
	names := p.docker(append([]string{"inspect", "--format", "{{range .Mounts}}{{.Name}} {{end}}"}, containers...)...)
	p.volumes = append(p.volumes, strings.Fields(names)...)
}

// renew recreates the containers of services with new anonymous volumes.
func (p *project) renew(services ...string) {
	p.t.Helper()
	p.noteVolumes()
	p.up(append([]string{"--no-deps", "--force-recreate", "--renew-anon-volumes"}, services...)...)
}

// mount gives a service a named volume as its only one.
func (p *project) mount(service string, v types.ServiceVolumeConfig) {
	if p.Volumes == nil {
		p.Volumes = types.Volumes{}
	}
	p.Volumes[v.Source] = types.VolumeConfig{Name: p.Name + "_" + v.Source}
	s := p.Services[service]
	s.Volumes = []types.ServiceVolumeConfig{v}
	p.Services[service] = s
}

// unmount removes the volumes from services in the file.
func (p *project) unmount(services ...string) (undo func()) {
	old := map[string]types.ServiceVolumeConfig{}
	for _, name := range services {
		s := p.Services[name]
		old[name], s.Volumes = s.Volumes[0], nil
		p.Services[name] = s
	}
	return func() {
		for name, v := range old {
			p.mount(name, v)
		}
	}
}

// removeVolumes removes the containers of services, and their volumes.
func (p *project) removeVolumes(services ...string) {
	p.t.Helper()
	p.compose(append([]string{"rm", "--stop", "--force", "--volumes"}, services...)...)
	for _, name := range services {
		p.docker("volume", "rm", p.Volumes[p.Services[name].Volumes[0].Source].Name)
	}
}

// process identifies the current run of a service.
func (p *project) process(service string) string {
	p.t.Helper()
	return p.docker("inspect", "--format", "{{.Id}} {{.State.StartedAt}}", p.compose("ps", "--quiet", service))
}

func (p *project) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if p.ports[addr] == nil {
		return nil, fmt.Errorf("no service of the file publishes %s", addr)
	}
	actual, ok := p.actual.Load(addr)
	if !ok {
		var err error
		if actual, err = p.try(append([]string{"port"}, p.ports[addr]...)...); err != nil {
			return nil, err
		}
		p.actual.Store(addr, actual)
	}
	var d net.Dialer
	return d.DialContext(ctx, network, actual.(string))
}

const stepTimeout = 2 * time.Minute

// await repeats a check until it passes.
func (p *project) await(check func() error) {
	p.t.Helper()
	for end := time.Now().Add(stepTimeout); ; time.Sleep(500 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			p.t.Fatal(err)
		}
	}
}
