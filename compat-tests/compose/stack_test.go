package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/graph"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	dockernet "github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	tcexec "github.com/testcontainers/testcontainers-go/exec"
	"github.com/testcontainers/testcontainers-go/network"
	"github.com/testcontainers/testcontainers-go/wait"

	compat "weir/compat-tests"
)

const (
	namedImage = "weir"                // Weir's image in the files
	testImage  = "weir-compat-compose" // and on this machine, where "weir" may be the user's own

	zooKeeperService = "zookeeper"
	zooKeeperImage   = "weir-compat-zookeeper"
)

// stack is what runs of a compose file: the services with Weir's image, and ZooKeeper.
type stack struct {
	t       *testing.T
	project *types.Project
	others  types.Services // services of other images, which do not run
	network *testcontainers.DockerNetwork

	mu         sync.Mutex
	containers map[string]testcontainers.Container // by service
}

var buildImage = sync.OnceValue(func() error {
	root, err := compat.Root()
	if err != nil {
		return err
	}
	if out, err := exec.Command("make", "-C", root, "image", "IMAGE="+testImage).CombinedOutput(); err != nil {
		return fmt.Errorf("make image: %w\n%s", err, out)
	}
	return nil
})

var buildZooKeeper = sync.OnceValue(func() error {
	if out, err := exec.Command(filepath.Join("testdata", "zookeeper-image"), zooKeeperImage).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot build ZooKeeper's image, which needs a JDK and libzookeeper-java: %w\n%s", err, out)
	}
	return nil
})

// load reads a compose file and prepares its network. Everything that belongs to the stack is
// removed when the test ends.
func load(ctx context.Context, t *testing.T, path string) *stack {
	t.Helper()
	t.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true") // needs an image from a registry
	testcontainers.SkipIfProviderIsNotHealthy(t)
	if err := buildImage(); err != nil {
		t.Fatal(err)
	}
	options, err := cli.NewProjectOptions([]string{path})
	if err != nil {
		t.Fatal(err)
	}
	project, err := options.LoadProject(ctx)
	if err != nil {
		t.Fatal(err)
	}
	s := &stack{t: t, others: types.Services{}, containers: map[string]testcontainers.Container{}}
	var others []string
	for name, service := range project.Services {
		switch {
		case service.Image == namedImage:
			service.Image = testImage
		case name == zooKeeperService:
			if err := buildZooKeeper(); err != nil {
				t.Fatal(err)
			}
			service.Image = zooKeeperImage
		default:
			s.others[name] = service
			others = append(others, name)
		}
		project.Services[name] = service
	}
	s.project = project.WithServicesDisabled(others...)
	s.network, err = network.New(ctx)
	testcontainers.CleanupNetwork(t, s.network)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.removeVolumes)
	t.Cleanup(s.end)
	return s
}

// volume returns Docker's name for a volume of the file.
func (s *stack) volume(name string) string { return s.network.Name + "-" + name }

func (s *stack) removeVolumes() {
	docker, err := testcontainers.NewDockerClientWithOpts(context.Background())
	if err != nil {
		s.t.Error(err)
		return
	}
	defer docker.Close()
	for name := range s.project.Volumes {
		if _, err := docker.VolumeRemove(context.Background(), s.volume(name), client.VolumeRemoveOptions{Force: true}); err != nil {
			s.t.Errorf("remove volume %s: %v", name, err)
		}
	}
}

// up does what "docker compose up --wait" does: it starts the services when those that they depend
// on are as far as the file demands, and returns when every health check has passed.
func (s *stack) up(ctx context.Context) error {
	err := graph.InDependencyOrder(ctx, s.project, func(ctx context.Context, name string, service types.ServiceConfig) error {
		for other, dependency := range service.DependsOn {
			if err := s.await(ctx, other, dependency.Condition); err != nil {
				return err
			}
		}
		c, err := testcontainers.Run(ctx, service.Image, s.options(service)...)
		s.mu.Lock()
		s.containers[name] = c
		s.mu.Unlock()
		return err
	})
	for name, service := range s.project.Services {
		if err == nil && service.HealthCheck != nil {
			err = s.await(ctx, name, types.ServiceConditionHealthy)
		}
	}
	return err
}

// await waits until a service has reached a condition of depends_on.
func (s *stack) await(ctx context.Context, name, condition string) error {
	c := s.container(name).(*testcontainers.DockerContainer)
	switch condition {
	case types.ServiceConditionHealthy:
		if err := wait.ForHealthCheck().WithStartupTimeout(time.Minute).WaitUntilReady(ctx, c); err != nil {
			return fmt.Errorf("%s is not healthy: %w", name, err)
		}
	case types.ServiceConditionCompletedSuccessfully:
		if err := wait.ForExit().WithExitTimeout(time.Minute).WaitUntilReady(ctx, c); err != nil {
			return fmt.Errorf("%s does not end: %w", name, err)
		}
		if state, err := c.State(ctx); err != nil || state.ExitCode != 0 {
			return fmt.Errorf("%s has failed: %+v (error: %v)", name, state, err)
		}
	}
	return nil
}

// checkRunning fails the test if a service has failed, which nobody would wait for.
func (s *stack) checkRunning(ctx context.Context) {
	s.t.Helper()
	for name, c := range s.containers {
		if state, err := c.State(ctx); err == nil && !state.Running && state.ExitCode != 0 {
			s.t.Fatalf("%s has ended with exit code %d", name, state.ExitCode)
		}
	}
}

func (s *stack) container(service string) testcontainers.Container {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.containers[service]
}

// options translates what the file says about a service.
func (s *stack) options(service types.ServiceConfig) []testcontainers.ContainerCustomizer {
	env := map[string]string{}
	for name, value := range service.Environment {
		if value != nil {
			env[name] = *value
		}
	}
	// A container without an exposed port would get those of the image, on all interfaces.
	ports := []string{"9092/tcp"}
	for _, p := range service.Ports {
		ports = append(ports, fmt.Sprintf("%d/%s", p.Target, p.Protocol))
	}
	slices.Sort(ports)
	ports = slices.Compact(ports)
	options := []testcontainers.ContainerCustomizer{
		network.WithNetwork([]string{service.Name}, s.network),
		testcontainers.WithEnv(env),
		testcontainers.WithExposedPorts(ports...),
		testcontainers.WithConfigModifier(func(c *container.Config) {
			c.Hostname, c.User, c.WorkingDir = service.Hostname, service.User, service.WorkingDir
			c.Healthcheck = healthcheck(service.HealthCheck)
		}),
		testcontainers.WithHostConfigModifier(func(host *container.HostConfig) {
			host.PortBindings = dockernet.PortMap{}
			for _, p := range ports {
				host.PortBindings[dockernet.MustParsePort(p)] = []dockernet.PortBinding{{HostIP: netip.MustParseAddr("127.0.0.1")}}
			}
			host.Mounts = s.mounts(service)
		}),
	}
	if service.Entrypoint != nil {
		options = append(options, testcontainers.WithEntrypoint(service.Entrypoint...))
	}
	if service.Command != nil {
		options = append(options, testcontainers.WithCmd(service.Command...))
	}
	return options
}

func (s *stack) mounts(service types.ServiceConfig) []mount.Mount {
	var mounts []mount.Mount
	for _, v := range service.Volumes {
		m := mount.Mount{Type: mount.Type(v.Type), Source: v.Source, Target: v.Target, ReadOnly: v.ReadOnly}
		if v.Type == types.VolumeTypeVolume && v.Source != "" {
			m.Source = s.volume(v.Source)
		}
		mounts = append(mounts, m)
	}
	return mounts
}

func healthcheck(h *types.HealthCheckConfig) *container.HealthConfig {
	if h == nil {
		return nil
	}
	duration := func(d *types.Duration) time.Duration {
		if d == nil {
			return 0 // Docker's default
		}
		return time.Duration(*d)
	}
	c := &container.HealthConfig{Test: h.Test, Interval: duration(h.Interval), Timeout: duration(h.Timeout), StartPeriod: duration(h.StartPeriod)}
	if h.Retries != nil {
		c.Retries = int(*h.Retries)
	}
	return c
}

// down does what "docker compose down" does: it removes the containers, and keeps the volumes.
func (s *stack) down() error {
	var errs error
	for name, c := range s.containers {
		errs = errors.Join(errs, testcontainers.TerminateContainer(c))
		delete(s.containers, name)
	}
	return errs
}

// warning matches a false alarm: the examples and their clients make no mistakes.
var warning = regexp.MustCompile(`WARN.*client finding`)

// end removes the containers. If the test failed, it also logs what they printed.
func (s *stack) end() {
	for name, c := range s.containers {
		if c == nil {
			continue
		}
		text := logs(c)
		if warning.MatchString(text) {
			s.t.Errorf("%s has logged a finding as a warning", name)
		}
		if s.t.Failed() {
			s.t.Logf("%s printed:\n%s", name, text)
		}
	}
	if err := s.down(); err != nil {
		s.t.Error(err)
	}
}

// logs returns what a container has printed.
func logs(c testcontainers.Container) string {
	r, err := c.Logs(context.Background())
	if err != nil {
		return err.Error()
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// dial connects to an address as if Docker had published the file's ports on this machine.
func (s *stack) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	for name, service := range s.project.Services {
		for _, p := range service.Ports {
			if host != "localhost" || p.Published != port {
				continue
			}
			actual, err := s.container(name).MappedPort(ctx, fmt.Sprintf("%d/%s", p.Target, p.Protocol))
			if err != nil {
				return nil, err
			}
			var d net.Dialer
			return d.DialContext(ctx, network, net.JoinHostPort("127.0.0.1", actual.Port()))
		}
	}
	return nil, fmt.Errorf("no service of the file publishes %s", addr)
}

// example returns the path of a file in deploy/examples.
func example(t *testing.T, name string) string {
	t.Helper()
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(root, "deploy", "examples", name)
	if _, err := os.Stat(path); err != nil {
		t.Fatal(err)
	}
	return path
}

// run runs a command in a container, and returns what it printed.
func run(ctx context.Context, c testcontainers.Container, command ...string) (string, error) {
	code, r, err := c.Exec(ctx, command, tcexec.Multiplexed())
	if err != nil {
		return "", err
	}
	out, err := io.ReadAll(r)
	if err == nil && code != 0 {
		err = fmt.Errorf("exit code %d", code)
	}
	return string(out), err
}
