package kubernetes

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	compat "weir/compat-tests"
)

const (
	namespace    = "shop"
	nodeAddress  = "127.0.0.2"
	readyWithin  = time.Minute
	probeEvery   = 100 * time.Millisecond
	nameLag      = time.Second // until DNS knows the address of a new pod
	resolverFile = "nameserver %s\nsearch " + namespace + ".svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n"
)

// pod is a pod of the StatefulSet or the job. Its container is a process with a network namespace, a
// host name and volumes of its own, and with a root file system that it cannot write.
type pod struct {
	name    string
	netns   string
	address netip.Addr
	command *exec.Cmd
	exited  chan struct{}
}

// cluster runs the pods of a manifest, as the controller of the StatefulSet and the kubelet do.
type cluster struct {
	*manifest // assign another one to apply it; running pods stay as they are
	t         testing.TB
	dir       string
	secrets   map[string]map[string]string
	podLabels map[string]string // those that Kubernetes adds
	network   *podNetwork
	names     *nameServer
	pods      map[int]*pod // the last one with each ordinal
	started   []*pod
}

func newCluster(t testing.TB, m *manifest) *cluster {
	t.Helper()
	network := newPodNetwork(t)
	c := &cluster{
		manifest: m,
		t:        t,
		dir:      t.TempDir(),
		network:  network,
		names:    startNameServer(t, network.own.String()),
		pods:     map[int]*pod{},
	}
	t.Cleanup(c.killPods)
	binary, err := compat.Binary()
	if err == nil {
		err = os.Symlink(binary, filepath.Join(c.dir, "weir"))
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// start starts pods, and waits until they are ready.
func (c *cluster) start(ordinals ...int) {
	c.t.Helper()
	for _, ordinal := range ordinals {
		c.startPod(ordinal)
	}
	for _, ordinal := range ordinals {
		c.awaitReady(ordinal)
	}
}

// startPod starts the pod with an ordinal. The pod gets a new address, and keeps its volume.
func (c *cluster) startPod(ordinal int) {
	c.t.Helper()
	p := c.run(fmt.Sprintf("%s-%d", c.set.Name, ordinal), c.set.Spec.Template.Spec)
	c.pods[ordinal] = p
	time.Sleep(nameLag)
	c.names.setAddresses(p.name+"."+c.set.Spec.ServiceName, p.address)
}

// run starts a pod. A directory with all its volumes is mounted at /mnt. That includes the data,
// because /data does not exist everywhere.
func (c *cluster) run(name string, spec corev1.PodSpec) *pod {
	c.t.Helper()
	p := &pod{name: name, exited: make(chan struct{})}
	p.netns, p.address = c.network.addPod()

	c.createVolumes(name, spec)
	resolver := c.writeFile(name+".resolv.conf", fmt.Sprintf(resolverFile, c.network.own))
	hosts := c.writeFile(name+".hosts", fmt.Sprintf("127.0.0.1 localhost\n%s %s.%s.%s %s\n", p.address, name,
		c.set.Spec.ServiceName, strings.TrimSuffix(zone, "."), name))
	variables := c.variables(name, spec.Containers[0])
	command := []string{"weir", "broker"} // what the image runs by default
	if own := spec.Containers[0].Command; own != nil {
		command = nil
		for _, word := range own {
			word = strings.ReplaceAll(word, "/etc/kafka/docker/run", "weir broker")
			command = append(command, expand(word, variables))
		}
	}
	const container = `hostname "$1" && mount --bind "$2" /mnt && mount --bind "$3" /etc/resolv.conf &&
		mount --bind "$4" /etc/hosts && mount -o remount,bind,ro / && shift 4 && exec "$@"`
	p.command = exec.Command("ip", append([]string{"netns", "exec", p.netns, "unshare", "--mount", "--uts",
		"sh", "-c", container, "sh", name, filepath.Join(c.dir, name), resolver, hosts}, command...)...)
	if variables["KAFKA_LOG_DIRS"] != "" {
		variables["KAFKA_LOG_DIRS"] = "/mnt" + variables["KAFKA_LOG_DIRS"]
	}
	p.command.Env = []string{"WEIR_CONTAINER=true", "KUBERNETES_SERVICE_HOST=kubernetes", "PATH=" + c.dir + ":" + os.Getenv("PATH")}
	for name, value := range variables {
		p.command.Env = append(p.command.Env, name+"="+value)
	}
	p.command.SysProcAttr = compat.DieWithParent()
	log, err := os.Create(c.logFile(p))
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	p.command.Stdout, p.command.Stderr = log, log
	if err := p.command.Start(); err != nil {
		c.t.Fatal(err)
	}
	go func() {
		defer close(p.exited)
		_ = p.command.Wait() // ProcessState has the exit code
	}()
	c.started = append(c.started, p)
	return p
}

// createVolumes creates the directories that a pod mounts, and writes its secrets into them.
func (c *cluster) createVolumes(podName string, spec corev1.PodSpec) {
	c.t.Helper()
	if err := os.MkdirAll(filepath.Join(c.dir, podName), 0o755); err != nil {
		c.t.Fatal(err)
	}
	for _, mount := range spec.Containers[0].VolumeMounts {
		dir := filepath.Join(podName, strings.TrimPrefix(mount.MountPath, "/mnt"))
		if slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name && v.EmptyDir != nil }) {
			if err := os.RemoveAll(filepath.Join(c.dir, dir)); err != nil {
				c.t.Fatal(err)
			}
		}
		if err := os.MkdirAll(filepath.Join(c.dir, dir), 0o755); err != nil {
			c.t.Fatal(err)
		}
		for _, v := range spec.Volumes {
			if v.Name != mount.Name || v.Secret == nil {
				continue
			}
			secret := c.secrets[v.Secret.SecretName]
			for _, item := range v.Secret.Items {
				c.writeFile(filepath.Join(dir, item.Path), secret[item.Key])
			}
			if v.Secret.Items == nil {
				for key, text := range secret {
					c.writeFile(filepath.Join(dir, key), text)
				}
			}
		}
	}
}

// deleteVolumes deletes the data of a stopped pod.
func (c *cluster) deleteVolumes(ordinal int) {
	c.t.Helper()
	if err := os.RemoveAll(filepath.Join(c.dir, c.pods[ordinal].name)); err != nil {
		c.t.Fatal(err)
	}
}

// variables returns the environment of a pod's container.
func (c *cluster) variables(podName string, container corev1.Container) map[string]string {
	fields := map[string]string{"metadata.name": podName, "metadata.namespace": namespace, "status.hostIP": nodeAddress}
	for label, value := range c.podLabels {
		fields["metadata.labels['"+label+"']"] = value
	}
	all := map[string]string{}
	for _, v := range container.Env {
		switch from := v.ValueFrom; {
		case from == nil:
			all[v.Name] = expand(v.Value, all)
		case from.FieldRef != nil:
			all[v.Name] = fields[from.FieldRef.FieldPath]
		case from.ConfigMapKeyRef != nil && from.ConfigMapKeyRef.Name == c.configMap.Name:
			all[v.Name] = c.configMap.Data[from.ConfigMapKeyRef.Key]
		case from.ConfigMapKeyRef != nil && from.ConfigMapKeyRef.Optional != nil && *from.ConfigMapKeyRef.Optional:
		default:
			c.t.Fatalf("the test does not know the source of %s", v.Name)
		}
	}
	return all
}

var reference = regexp.MustCompile(`\$\$|\$\([^)]*\)`)

// expand replaces $(NAME) and $$ as the kubelet does.
func expand(text string, variables map[string]string) string {
	return reference.ReplaceAllStringFunc(text, func(s string) string {
		if s == "$$" {
			return "$"
		}
		if value, found := variables[s[2:len(s)-1]]; found {
			return value
		}
		return s
	})
}

// exec runs a command in a pod, as kubectl exec does.
func (c *cluster) exec(ordinal int, command ...string) string {
	c.t.Helper()
	out, err := c.tryExec(ordinal, command...)
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

func (c *cluster) tryExec(ordinal int, command ...string) (string, error) {
	p := c.pods[ordinal]
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*readyWithin)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--target", strconv.Itoa(p.command.Process.Pid), "--mount", "--net", "--uts"}, command...)...)
	cmd.Env = p.command.Env
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%q in %s: %w\n%s", command, p.name, err, out)
	}
	return string(out), err
}

// await repeats a check until it succeeds.
func await(t testing.TB, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(2 * readyWithin); ; time.Sleep(probeEvery) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// awaitLog returns when a pod has logged a text n times.
func (c *cluster) awaitLog(p *pod, text string, n int) {
	c.t.Helper()
	await(c.t, func() error {
		log, err := os.ReadFile(c.logFile(p))
		if err == nil && strings.Count(string(log), text) < n {
			err = fmt.Errorf("%s has not logged %q %d times", p.name, text, n)
		}
		return err
	})
}

// awaitExit returns the exit code of a pod that ends by itself.
func (c *cluster) awaitExit(p *pod) int {
	c.t.Helper()
	select {
	case <-p.exited:
	case <-time.After(readyWithin):
		c.t.Fatalf("%s still runs after %v", p.name, readyWithin)
	}
	return p.command.ProcessState.ExitCode()
}

func (p *pod) isRunning() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// awaitReady probes a pod as the kubelet does, and then adds the pod to the service of the clients.
func (c *cluster) awaitReady(ordinal int) {
	c.t.Helper()
	c.awaitProbe(c.pods[ordinal], c.set.Spec.Template.Spec.Containers[0].StartupProbe)
	c.awaitProbe(c.pods[ordinal], c.set.Spec.Template.Spec.Containers[0].ReadinessProbe)
	c.publish()
}

// awaitProbe returns when a probe of a pod succeeds.
func (c *cluster) awaitProbe(p *pod, probe *corev1.Probe) {
	c.t.Helper()
	url := fmt.Sprintf("%s://%s:8092%s", cmp.Or(probe.HTTPGet.Scheme, corev1.URISchemeHTTP), p.address, probe.HTTPGet.Path)
	// The kubelet neither verifies nor presents a certificate.
	kubelet := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	for deadline := time.Now().Add(readyWithin); ; time.Sleep(probeEvery) {
		response, err := kubelet.Get(url)
		if err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				break
			}
			err = fmt.Errorf("status %s", response.Status)
		}
		if !p.isRunning() {
			c.t.Fatalf("%s exited: %v", p.name, p.command.ProcessState)
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("%s is not ready after %v: %v", p.name, readyWithin, err)
		}
	}
}

// publish sets the addresses of the bootstrap service to those of the running pods.
func (c *cluster) publish() {
	var running []netip.Addr
	for _, p := range c.pods {
		if p.isRunning() {
			running = append(running, p.address)
		}
	}
	c.names.setAddresses(c.bootstrapService(), running...)
}

// stopPod ends a pod as Kubernetes does: with SIGTERM, and SIGKILL after the grace period.
func (c *cluster) stopPod(ordinal int) {
	c.t.Helper()
	p := c.pods[ordinal]
	grace := time.Duration(*c.set.Spec.Template.Spec.TerminationGracePeriodSeconds) * time.Second
	if err := p.command.Process.Signal(syscall.SIGTERM); err != nil {
		c.t.Fatal(err)
	}
	select {
	case <-p.exited:
	case <-time.After(grace):
		c.t.Fatalf("%s runs longer than the grace period of %v", p.name, grace)
	}
	if code := p.command.ProcessState.ExitCode(); code != 0 {
		c.t.Errorf("%s exited with code %d", p.name, code)
	}
	c.names.setAddresses(p.name + "." + c.set.Spec.ServiceName)
	c.publish()
}

// killPods ends all pods. If the test failed, killPods also logs the end of each pod's log.
func (c *cluster) killPods() {
	for _, p := range c.started {
		_ = p.command.Process.Kill() // fails only if the process has already ended
		<-p.exited
		if c.t.Failed() {
			c.t.Logf("end of the log of %s at %s:\n%s", p.name, p.address, c.logTail(p))
		}
	}
}

func (c *cluster) writeFile(name, text string) string {
	c.t.Helper()
	file := filepath.Join(c.dir, name)
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		c.t.Fatal(err)
	}
	return file
}

func (c *cluster) logFile(p *pod) string { return filepath.Join(c.dir, p.address.String()+".log") }

// logTail returns the end of a pod's log.
func (c *cluster) logTail(p *pod) string {
	text, err := os.ReadFile(c.logFile(p))
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4000):])
}
