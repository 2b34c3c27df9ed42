package tools

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
	"weir/protocol"
)

func runBrokerAPIVersions(ctx context.Context, args []string, s Streams) int {
	o := flags.NewOptions(false)
	config := o.Value("command-config", "command config property file", "A properties file for the admin client.")
	cluster := connection{o.Value("bootstrap-server", "server(s) to use for bootstrapping",
		"REQUIRED: The brokers to connect to first."), config}
	if code, done := s.start(o, args, "This tool helps to retrieve broker version information.", cluster.server); done {
		return code
	}
	c, err := s.connect(cluster)
	if err != nil {
		return s.misuse(err)
	}
	defer c.Close()
	nodes, err := c.Brokers(ctx)
	if err != nil {
		return s.misuse(err)
	}
	for _, n := range nodes {
		fmt.Fprintf(s.Out, "%s -> ", n)
		answer, err := c.CallBroker(ctx, n.ID, "apiVersions", kmsg.NewPtrApiVersionsRequest())
		if err == nil {
			err = client.Failure(answer.(*kmsg.ApiVersionsResponse).ErrorCode, nil)
		}
		if err != nil {
			fmt.Fprintf(s.Out, "ERROR: %s\n", client.Java(err))
			continue
		}
		printAPIs(s.Out, answer.(*kmsg.ApiVersionsResponse).ApiKeys)
	}
	return 0
}

// printAPIs lists the APIs that a broker supports, and those that it lacks.
func printAPIs(w io.Writer, have []kmsg.ApiVersionsResponseApiKey) {
	lines := map[int16]string{}
	for _, k := range have {
		api, known := protocol.Lookup(k.ApiKey)
		line := fmt.Sprintf("UNKNOWN(%d): ", k.ApiKey)
		if known {
			line = fmt.Sprintf("%s(%d): ", api.Name, k.ApiKey)
		}
		line += strconv.Itoa(int(k.MinVersion))
		if k.MinVersion != k.MaxVersion {
			line += fmt.Sprintf(" to %d", k.MaxVersion)
		}
		switch {
		case !known:
		case api.Max < k.MinVersion:
			line += " [unusable: node too new]"
		case k.MaxVersion < api.Min:
			line += " [unusable: node too old]"
		default:
			line += fmt.Sprintf(" [usable: %d]", min(api.Max, k.MaxVersion))
		}
		lines[k.ApiKey] = line
	}
	for _, api := range protocol.APIs {
		if _, ok := lines[api.Key]; !ok && api.Listeners&protocol.OnBroker != 0 {
			lines[api.Key] = fmt.Sprintf("%s(%d): UNSUPPORTED", api.Name, api.Key)
		}
	}
	keys := make([]int16, 0, len(lines))
	for key := range lines {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	fmt.Fprint(w, "(\n")
	for i, key := range keys {
		comma := ","
		if i == len(keys)-1 {
			comma = ""
		}
		fmt.Fprintf(w, "\t%s%s\n", lines[key], comma)
	}
	fmt.Fprint(w, ")\n")
}
