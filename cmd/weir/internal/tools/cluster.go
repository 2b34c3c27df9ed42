package tools

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// clusterTool is a run of kafka-cluster.
type clusterTool struct {
	Streams
	kafka *client.Client
	*clusterCommand
}

// clusterCommand is a sub-command of kafka-cluster.
type clusterCommand struct {
	*target
	oldConfig  *flags.Argument
	id, fenced *flags.Argument
	run        func(*clusterTool, context.Context) error
}

func runCluster(ctx context.Context, args []string, s Streams) int {
	p := flags.NewParser("kafka-cluster", "The Kafka cluster tool.").ShowDefaults().FailAfterHelp()
	all := map[string]*clusterCommand{}
	add := func(name, help string, run func(*clusterTool, context.Context) error) (*flags.Parser, *clusterCommand) {
		c := p.Command(name, help)
		oldConfig := c.Option("--config").Help("(DEPRECATED) The old name of --command-config.")
		all[name] = &clusterCommand{target: newTarget(c, true, "-b", "-C", "-c"), oldConfig: oldConfig, run: run}
		return c, all[name]
	}
	add("cluster-id", "Print the id of the cluster.", (*clusterTool).printID)
	c, unregister := add("unregister", "Remove a broker that will not come back.", (*clusterTool).unregisterBroker)
	unregister.id = c.Option("--id", "-i").Integer().Required().Help("The id of the broker.")
	c, unregister = add("unregister-controller", "Remove a controller that will not come back.",
		(*clusterTool).unregisterController)
	unregister.id = c.Option("--id", "-i").Integer().Required().Help("The id of the controller.")
	c, list := add("list-endpoints", "List the addresses of the nodes.", (*clusterTool).listEndpoints)
	list.fenced = c.Option("--include-fenced-brokers").Switch().Help("Also list fenced brokers.")
	add("api-versions", "Show which versions of Kafka's APIs the nodes support.", (*clusterTool).printVersions)
	if code, done := p.Run(args, s.Out, s.Err); done {
		return code
	}
	return s.ended(manageCluster(ctx, s, all[p.Chosen()]))
}

func manageCluster(ctx context.Context, s Streams, cmd *clusterCommand) error {
	if cmd.oldConfig.Given() {
		if cmd.config.Given() {
			return errors.New("--config and --command-config cannot be specified together.")
		}
		s.printLine("Option --config has been deprecated and will be removed in a future version. Use " +
			"--command-config instead.")
		cmd.config = cmd.oldConfig
	}
	if cmd.fenced.Given() && cmd.controllers.Given() {
		return errors.New("The option --include-fenced-brokers is only supported with --bootstrap-server option")
	}
	c, err := cmd.open(s)
	if err != nil {
		return err
	}
	defer c.Close()
	return cmd.run(&clusterTool{s, c, cmd}, ctx)
}

func (t *clusterTool) printID(ctx context.Context) error {
	resp, err := t.kafka.DescribeCluster(ctx, false)
	if err != nil {
		return client.Execution(err)
	}
	t.printLine("Cluster ID: " + resp.ClusterID)
	return nil
}

func (t *clusterTool) unregisterBroker(ctx context.Context) error {
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = int32(t.id.Int())
	answer, err := t.kafka.Manage(ctx, "unregisterBroker", req)
	if err == nil {
		resp := answer.(*kmsg.UnregisterBrokerResponse)
		err = client.Failure(resp.ErrorCode, resp.ErrorMessage)
	}
	return t.unregistered("Broker", "broker", err)
}

func (t *clusterTool) unregisterController(ctx context.Context) error {
	return t.unregistered("Controller", "controller", unregisterController(ctx, t.kafka, int32(t.id.Int())))
}

func unregisterController(ctx context.Context, c *client.Client, id int32) error {
	req := kmsg.NewPtrUnregisterControllerRequest()
	req.ControllerID = id
	answer, err := c.Manage(ctx, "unregisterController", req)
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.UnregisterControllerResponse)
	return client.Failure(resp.ErrorCode, resp.ErrorMessage)
}

func (t *clusterTool) unregistered(node, api string, err error) error {
	switch {
	case unsupported(err):
		t.printLine("The target cluster does not support the " + api + " unregistration API.")
	case err != nil:
		return client.Execution(err)
	default:
		t.printLine(node + " " + strconv.FormatInt(t.id.Int(), 10) + " is no longer registered.")
	}
	return nil
}

func (t *clusterTool) listEndpoints(ctx context.Context) error {
	resp, err := t.kafka.DescribeCluster(ctx, t.fenced.Given())
	if unsupported(err) {
		t.printLine(err.Error())
		return nil
	}
	if err != nil {
		return client.Execution(err)
	}
	host, rack := 0, 0
	for _, b := range resp.Brokers {
		host = max(host, length(b.Host))
		if b.Rack != nil {
			rack = max(rack, length(*b.Rack))
		}
	}
	if rack == 0 {
		rack = 10
	}
	line := func(id, name, port, where, state, kind string) {
		fmt.Fprintf(t.Out, "%-10s %-*s %-10s %-*s ", id, host, name, port, rack, where)
		if !t.kafka.Controllers() { // a controller has no such state
			fmt.Fprintf(t.Out, "%-10s ", state)
		}
		fmt.Fprintf(t.Out, "%-15s\n", kind)
	}
	line("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")
	kind := "broker"
	if t.kafka.Controllers() {
		kind = "controller"
	}
	for _, b := range resp.Brokers {
		where, state := "null", "unfenced"
		if b.Rack != nil {
			where = *b.Rack
		}
		if b.IsFenced {
			state = "fenced"
		}
		line(strconv.Itoa(int(b.NodeID)), b.Host, strconv.Itoa(int(b.Port)), where, state, kind)
	}
	return nil
}

// printVersions shows the API versions of each node.
func (t *clusterTool) printVersions(ctx context.Context) error {
	resp, err := t.kafka.DescribeCluster(ctx, false)
	if err != nil {
		return client.Execution(err)
	}
	for _, b := range resp.Brokers {
		node := client.Node{ID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack}
		answer, err := t.kafka.CallNode(ctx, b.NodeID, "apiVersions", kmsg.NewPtrApiVersionsRequest())
		if err == nil {
			err = client.Failure(answer.(*kmsg.ApiVersionsResponse).ErrorCode, nil)
		}
		if err != nil {
			fmt.Fprintf(t.Out, "%s -> ERROR: %s\n", node, err)
			continue
		}
		fmt.Fprintf(t.Out, "%s -> ", node)
		printAPIs(t.Out, answer.(*kmsg.ApiVersionsResponse).ApiKeys)
	}
	return nil
}
