package tools

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/sys/direntry"
	"weir/protocol"
)

// The ends of several messages of kafka-metadata-quorum.
const (
	notController = "Is this a valid controller configuration file?"
	toUnregister  = "To unregister the controller from the cluster, run `kafka-cluster.sh unregister-controller " +
		"--id %d`."
	addingTimeout  = 30000
	voterListeners = "controller.listener.names"
)

// addController makes the controller with these settings a voter.
func (t *quorumTool) addController(ctx context.Context, c *client.Client, p client.Properties) error {
	id, err := controllerID(p)
	if err != nil {
		return err
	}
	directory, err := metadataDirectory(p)
	if err != nil {
		return err
	}
	listeners, err := controllerListeners(p)
	if err != nil {
		return err
	}
	did := "DRY RUN of adding"
	if !t.addDry.Given() {
		did = "Added"
		req := kmsg.NewPtrAddRaftVoterRequest()
		req.TimeoutMillis = addingTimeout
		req.VoterID = id
		req.VoterDirectoryID = directory
		req.Listeners = listeners
		answer, err := c.Manage(ctx, "addRaftVoter", req)
		if err == nil {
			resp := answer.(*kmsg.AddRaftVoterResponse)
			err = client.Failure(resp.ErrorCode, resp.ErrorMessage)
		}
		if err != nil {
			return client.Execution(err)
		}
	}
	all := make([]string, len(listeners))
	for i, l := range listeners {
		all[i] = endpoint(l.Name, l.Host, l.Port)
	}
	fmt.Fprintf(t.Out, "%s controller %d with directory id %s and endpoints: %s\n",
		did, id, directory, strings.Join(all, ", "))
	return nil
}

func controllerID(p client.Properties) (int32, error) {
	text, ok := p["node.id"]
	if !ok {
		return 0, errors.New("node.id not found in configuration file. " + notController)
	}
	id, err := strconv.ParseInt(text, 10, 32)
	switch {
	case err != nil:
		return 0, fmt.Errorf("For input string: %q", text)
	case id < 0:
		return 0, errors.New("node.id was negative in configuration file. " + notController)
	case !strings.Contains(p["process.roles"], "controller"):
		return 0, errors.New("process.roles did not contain 'controller' in configuration file. " + notController)
	}
	return int32(id), nil
}

// metadataDirectory returns the id of the directory with the metadata log.
func metadataDirectory(p client.Properties) (protocol.UUID, error) {
	dir, ok := p["metadata.log.dir"]
	if !ok {
		dir, _, _ = strings.Cut(p["log.dirs"], ",")
	}
	if dir == "" {
		return protocol.UUID{}, errors.New("Neither metadata.log.dir nor log.dirs were found. " + notController)
	}
	name := filepath.Join(dir, direntry.MetaProperties)
	if _, err := os.Stat(name); errors.Is(err, os.ErrNotExist) {
		return protocol.UUID{}, errors.New("Unable to read meta.properties from " + dir)
	}
	meta, err := client.Load(name)
	if err != nil {
		return protocol.UUID{}, err
	}
	id, err := protocol.ParseUUID(meta["directory.id"])
	if err != nil || meta["directory.id"] == "" {
		return protocol.UUID{}, errors.New("No directory id found in " + dir)
	}
	return id, nil
}

// controllerListeners returns the advertised addresses of the controller's listeners.
func controllerListeners(p client.Properties) ([]kmsg.AddRaftVoterRequestListener, error) {
	names, ok := p[voterListeners]
	if !ok {
		return nil, errors.New(voterListeners + " was not found. " + notController)
	}
	known := map[string]kmsg.AddRaftVoterRequestListener{}
	for text := range strings.SplitSeq(p["listeners"]+","+p["advertised.listeners"], ",") {
		name, address, ok := strings.Cut(strings.TrimSpace(text), "://")
		if !ok {
			continue
		}
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return nil, err
		}
		l := kmsg.NewAddRaftVoterRequestListener()
		l.Name = strings.ToUpper(name)
		l.Host = host
		l.Port = uint16(n)
		if host == "" {
			l.Host = "localhost"
		}
		known[l.Name] = l
	}
	var all []kmsg.AddRaftVoterRequestListener
	for name := range strings.SplitSeq(names, ",") {
		l, ok := known[strings.ToUpper(strings.TrimSpace(name))]
		if !ok {
			return nil, errors.New("Cannot find information about controller listener name: " + name)
		}
		if !slices.ContainsFunc(all, func(o kmsg.AddRaftVoterRequestListener) bool { return o.Name == l.Name }) {
			all = append(all, l)
		}
	}
	return all, nil
}

// removeController removes a controller from the voters.
func (t *quorumTool) removeController(ctx context.Context, c *client.Client) error {
	id := int32(t.id.Int())
	if id < 0 {
		return fmt.Errorf("Invalid negative --controller-id: %d", id)
	}
	directory, err := protocol.ParseUUID(t.directory.Text())
	if err != nil {
		return fmt.Errorf("Failed to parse --controller-directory-id: %w", err)
	}
	did := "DRY RUN of removing "
	if !t.removeDry.Given() {
		did = "Removed "
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.VoterID = id
		req.VoterDirectoryID = directory
		answer, err := c.Manage(ctx, "removeRaftVoter", req)
		if err == nil {
			resp := answer.(*kmsg.RemoveRaftVoterResponse)
			err = client.Failure(resp.ErrorCode, resp.ErrorMessage)
		}
		switch {
		case err != nil && !t.unregister.Given():
			return client.Execution(err)
		case err != nil:
			return fmt.Errorf("Failed to remove KRaft voter %d: %w. "+toUnregister, id, err, id)
		}
	}
	fmt.Fprintf(t.Out, "%sKRaft controller %d with directory id %s\n", did, id, directory)
	if !t.unregister.Given() {
		return nil
	}
	did = "DRY RUN of unregistering "
	if !t.removeDry.Given() {
		did = "Unregistered "
		if err := unregisterController(ctx, c, id); err != nil {
			return fmt.Errorf("Failed to unregister controller %d: %w. "+toUnregister, id, err, id)
		}
	}
	fmt.Fprintf(t.Out, "%sKRaft controller %d\n", did, id)
	return nil
}
