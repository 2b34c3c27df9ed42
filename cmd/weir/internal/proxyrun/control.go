package proxyrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"weir/cmd/weir/internal/cutover"
	"weir/proxy"
)

// controlName is the socket in the state directory through which a running proxy is controlled.
const controlName = "control"

// maxSocketPath is how long the path of a socket can be on all systems.
const maxSocketPath = 103

const defaultCopyLimit = 20 * time.Second

// Control serves the commands for a running proxy over HTTP, on a Unix socket. Only the user
// of the proxy may write to the socket. So there is no password, and web pages cannot reach it.
type Control struct {
	log   *slog.Logger
	proxy *proxy.Proxy
	// changing is held while the clusters of the proxy change: by a switch, or by a reload.
	changing  sync.Mutex
	copyLimit time.Duration // of a switch; 0 stands for defaultCopyLimit

	pages      *statusPages
	before     *predecessor  // has the first socket; nil if this process opens it
	successors chan net.Conn // connections to processes that are ready to replace this one

	directory string
	listener  net.Listener
	server    *http.Server    // nil while there is no socket
	running   context.Context // ends when the socket is closed
	stop      context.CancelFunc
}

// NewControl returns the control of a proxy. It has no socket until ServeIn is called.
func NewControl(log *slog.Logger, x *proxy.Proxy) *Control {
	return &Control{log: log, proxy: x, successors: make(chan net.Conn)}
}

// SetCopyLimit sets cutover.Switch.CopyLimit for later switches. It waits for a switch in progress.
func (p *Control) SetCopyLimit(limit time.Duration) {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.copyLimit = limit
}

// ServeIn serves the commands in a state directory, or stops serving them if directory is "". After
// an error, the socket stays where it was. No switch may be in progress.
func (p *Control) ServeIn(directory string) error {
	if directory == p.directory {
		return nil
	}
	var l net.Listener
	if directory != "" {
		var err error
		l, err = p.before.control()
		if l == nil && err == nil {
			l, err = listenForControl(directory)
		}
		if err != nil {
			return fmt.Errorf("state: %w", err)
		}
	}
	if p.server != nil {
		p.stop()
		p.closeSocket(true)
	}
	p.before = nil
	p.directory = directory
	p.listener = l
	p.server = nil
	if l == nil {
		return nil
	}
	ctx, stop := context.WithCancel(context.Background())
	p.running = ctx
	p.stop = stop
	mux := http.NewServeMux()
	mux.HandleFunc("POST /switch", p.switchClusters)
	mux.HandleFunc("POST /replace", p.handOver)
	p.server = &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: 10 * time.Second,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ErrorLog:          slog.NewLogLogger(p.log.Handler(), slog.LevelDebug),
	}
	server := p.server
	go func() { _ = server.Serve(l) }() // Close ends it
	return nil
}

// FinishSwitches completes the switches during which the proxy was killed. The clients of these
// clusters wait.
func (p *Control) FinishSwitches(clusters []string) {
	if len(clusters) == 0 {
		return
	}
	p.changing.Lock()
	go func() {
		defer p.changing.Unlock()
		var report strings.Builder
		s := &cutover.Switch{Proxy: p.proxy, Directory: p.directory, Out: &report}
		if err := s.FinishDetaching(p.running, clusters); err != nil {
			p.log.Error("a switch was not completed: producers get POLICY_VIOLATION until you run weir branch detach",
				"clusters", clusters, "reason", err.Error())
			return
		}
		p.log.Info("completed a switch that the killed proxy had begun", "clusters", clusters,
			"report", strings.TrimSpace(report.String()))
	}()
}

// Close stops serving commands. A switch that is in progress is cancelled or completed first.
func (p *Control) Close() {
	if p.server == nil {
		return
	}
	p.stop()
	p.changing.Lock()
	defer p.changing.Unlock()
	p.closeSocket(true)
}

// closeSocket ends the server. It removes the file of the socket, unless another process uses it.
func (p *Control) closeSocket(remove bool) {
	l := p.listener
	if held, ok := l.(*heldListener); ok {
		l = held.Listener
	}
	l.(*net.UnixListener).SetUnlinkOnClose(remove)
	p.server.Close()
}

// listenForControl opens the socket in a state directory. If the directory does not exist, it is
// created.
func listenForControl(directory string) (net.Listener, error) {
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return nil, err
	}
	name := filepath.Join(directory, controlName)
	if len(name) > maxSocketPath {
		return nil, fmt.Errorf("%s is too long for a socket path: the limit is %d bytes", name, maxSocketPath)
	}
	if nc, err := net.Dial("unix", name); err == nil {
		nc.Close()
		return nil, fmt.Errorf("another proxy is using the directory %s", directory)
	}
	// The proxy that has used the socket was killed.
	if err := os.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(hideSocketFromOthers)
	}}
	l, err := config.Listen(context.Background(), "unix", name)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(name, 0o600); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// switchClusters handles the request of weir proxy switch.
func (p *Control) switchClusters(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	var report strings.Builder
	err := errors.New("a switch or a configuration reload is in progress: try again")
	if p.changing.TryLock() {
		s := &cutover.Switch{
			Proxy:     p.proxy,
			Directory: p.directory,
			Now:       query.Get("now") == "true",
			CopyLimit: cmp.Or(p.copyLimit, defaultCopyLimit),
			Out:       &report,
		}
		err = s.Run(r.Context(), query["cluster"])
		p.changing.Unlock()
	}
	if err != nil {
		p.log.Error("clusters were not switched", "clusters", query["cluster"], "reason", err.Error())
		http.Error(w, report.String()+err.Error(), http.StatusConflict)
		return
	}
	fmt.Fprint(w, report.String())
}

// RequestSwitch asks the proxy with a state directory to switch clusters, and returns its report.
func RequestSwitch(ctx context.Context, directory string, clusters []string, now bool) (string, error) {
	name := filepath.Join(directory, controlName)
	client := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", name)
		},
	}}
	query := url.Values{"cluster": clusters}
	if now {
		query.Set("now", "true")
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://proxy/switch?"+query.Encode(), nil)
	if err != nil {
		return "", err
	}
	resp, err := client.Do(q)
	if err != nil {
		if cause := errors.Unwrap(err); cause != nil && ctx.Err() == nil {
			err = cause // without the URL
		}
		return "", fmt.Errorf("the proxy is unreachable: %w", err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return "", fmt.Errorf("the proxy has exited; check its log: %w", err)
	}
	if resp.StatusCode != http.StatusOK {
		return "", errors.New(strings.TrimSpace(string(text)))
	}
	return string(text), nil
}
