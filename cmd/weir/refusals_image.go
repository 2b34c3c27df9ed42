package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"

	"weir/broker/datadir"
	"weir/cmd/weir/internal/container"
	"weir/config"
	"weir/controller/raft"
	"weir/internal/sys/workdir"
	"weir/internal/text/remedy"
)

// explainRefusal adds remedies to the error with which a broker exits. s is nil if the configs are invalid.
func explainRefusal(err error, s *config.Static, environ []string) error {
	if err == nil {
		return nil
	}
	if err = offerSetAside(addAdvice(err), s); !container.IsContainer(environ) {
		return err
	}
	return fmt.Errorf("%w\n%s", err, strings.TrimSpace(instructionsFor(err, s, environ)))
}

func instructionsFor(err error, s *config.Static, environ []string) string {
	r := container.Refusal{Message: err.Error(), Environ: environ, Settings: s}
	if s != nil {
		for _, dir := range append(s.LogDirs(), s.MetadataLogDir()) {
			if dir, err := workdir.Abs(dir); err == nil && !slices.Contains(r.Dirs, dir) {
				r.Dirs = append(r.Dirs, dir)
			}
		}
		r.Self, r.Others = readNodes(s)
	}
	r.Remedies = remediesOf(err, r.Dirs)
	return r.Instructions()
}

// readNodes returns the nodes that the configs and the readable metadata know. The configs have the newer addresses.
func readNodes(s *config.Static) (self container.Node, others []container.Node) {
	id, path := datadir.Locate(s)
	self = container.Node{ID: id, IsController: s.HasRole("controller")}
	listeners, _ := s.Listeners() // Resolve has checked them
	for _, l := range listeners {
		if l.InterBroker {
			self.Host = l.AdvertisedHost
		}
	}
	for _, v := range s.Voters() {
		if v.ID != id {
			others = append(others, container.Node{ID: v.ID, Host: v.Host, IsController: true})
		} else if v.Host != "localhost" {
			self.Host = v.Host
		}
	}
	stored, _ := raft.Salvage(path, false) // a recovery names the nodes that are missing
	for _, server := range stored.Servers {
		if server.ID != id && !slices.ContainsFunc(others, func(n container.Node) bool { return n.ID == server.ID }) {
			host, _, _ := net.SplitHostPort(server.Address)
			others = append(others, container.Node{ID: server.ID, Host: host, IsController: server.Voter})
		}
	}
	return self, others
}

// remedyLog adds instructions to a logged error that carries remedies, once. Some nodes wait instead of exiting.
type remedyLog struct {
	slog.Handler
	out      io.Writer
	settings *config.Static
	environ  []string
	seen     *sync.Map
}

func (h remedyLog) Handle(ctx context.Context, r slog.Record) error {
	text := ""
	for a := range r.Attrs {
		if err, ok := a.Value.Any().(error); ok && remedy.Of(err) != nil {
			if _, seen := h.seen.LoadOrStore(err.Error(), true); !seen {
				text = instructionsFor(err, h.settings, h.environ)
			}
		}
	}
	if text != "" && h.settings.String("logger.format") == "json" {
		r = r.Clone()
		r.Add("remedy", text)
	} else if text != "" {
		defer fmt.Fprint(h.out, text)
	}
	return h.Handler.Handle(ctx, r)
}

func (h remedyLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

func (h remedyLog) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}
