package container

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/text/cmdline"
	"weir/internal/text/lazyregexp"
	"weir/internal/text/remedy"
)

// recoverVariable makes the image run weir cluster recover with the flags in its value, instead of the broker.
// A command for docker compose run would replace the service's own, with the configs in its flags and scripts.
const recoverVariable = "WEIR_RECOVER"

// RecoverFlags returns the flags of the recovery that replaces the broker, if there is one.
func RecoverFlags(environ []string) []string {
	if !IsContainer(environ) {
		return nil
	}
	return strings.Fields(parse(environ)[recoverVariable])
}

// Node is a member of the cluster.
type Node struct {
	ID           int32 // -1 if the cluster has not assigned it yet
	Host         string
	IsController bool
}

const unknownService = "SERVICE"

// service returns the likely name of the node's Compose service, which Docker does not tell a container.
func (n Node) service() string {
	if !serviceName().MatchString(n.Host) || n.Host == "localhost" || generatedName().MatchString(n.Host) {
		return unknownService + strings.TrimPrefix(fmt.Sprint(n.ID), "-1")
	}
	return n.Host
}

// Refusal describes a node that cannot start.
type Refusal struct {
	Message  string
	Remedies []remedy.Remedy
	Environ  []string
	Settings *config.Static // nil if they are invalid
	Dirs     []string       // absolute
	Self     Node
	Others   []Node

	mounts string
}

// Instructions returns the remedies as lines for a user of Docker Compose. Commands are indented.
func (r Refusal) Instructions() string {
	if kubernetes {
		return r.listVariables() + "To empty or recover a pod's volume, see docs/operate/kubernetes.md.\n"
	}
	mounts, _ := os.ReadFile(mountInfo) // without it, the data counts as the container's own
	r.mounts = string(mounts)
	return r.forCompose()
}

func (r Refusal) forCompose() string {
	text := "In Docker Compose (docs/operate/troubleshooting.md):"
	if dir := r.privateDir(); dir != "" { // before the remedies, because setting a variable recreates the container
		text += " " + dir + " is not on a volume, so any change of the service DELETES the records there. " +
			`To keep them, first move the data to a volume: see "Recover in Compose" in docs/operate/backup.md.`
	}
	text += "\n"
	for _, one := range r.Remedies {
		if x, ok := one.(remedy.Recover); ok && x.IfSplit && len(r.Dirs) < 2 {
			continue
		}
		sentence, commands := r.translate(one)
		text += "* " + sentence + "\n"
		for _, c := range commands {
			text += "    " + c + "\n"
		}
	}
	if strings.Contains(text, " "+unknownService) {
		text += "Replace " + unknownService + " and any node id after it with the name of that node's service.\n"
	} else if strings.Contains(text, "compose run") {
		text += "The commands assume that each service has the name of its host.\n"
	}
	return text + r.listVariables()
}

const composeUp = "docker compose up -d"

func (r Refusal) translate(one remedy.Remedy) (sentence string, commands []string) {
	switch x := one.(type) {
	case remedy.Set:
		return fmt.Sprintf("%s, set %s=%s, and run %s.", x.When, r.nameOf(x.Key), x.Value, composeUp), nil
	case remedy.Empty:
		if x.Node != nil && *x.Node != r.Self.ID {
			return fmt.Sprintf("%s, remove the container and the volume of node %d, and run %s. This DELETES its records.", x.When, *x.Node, composeUp), nil
		}
		return fmt.Sprintf("%s, empty %s. This DELETES all files there and on the container's anonymous volumes, "+
			"including records that no other node has:", x.When, strings.Join(r.Dirs, " and ")), r.emptyCommands()
	case remedy.Recover:
		if r.privateDir() != "" {
			return x.When + `, first move the data to a volume: see "Recover in Compose" in docs/operate/backup.md.`, nil
		}
		return r.recoverCommands(x)
	case remedy.Run:
		if dir := r.privateDir(); dir != "" && x.Command[0] == "rm" { // no other container can remove a part
			return r.translate(remedy.StartEmpty)
		} else if dir != "" {
			return x.When + ", copy the files out of the container:", []string{"docker compose cp " + r.Self.service() + ":" + cmdline.Quote(dir) + " ."}
		}
		return x.When + ", run:", []string{"docker compose stop " + r.Self.service(), r.runProgram(x), composeUp}
	}
	return fmt.Sprint(one), nil
}

func (r Refusal) privateDir() string {
	for _, dir := range r.Dirs {
		if mountOf(r.mounts, dir).isPrivate() {
			return dir
		}
	}
	return ""
}

func (r Refusal) emptyCommands() []string {
	var volumes, bound []string
	for _, dir := range r.Dirs {
		switch m := mountOf(r.mounts, dir); {
		case m.isPrivate(), m.isAnonymous():
		case m.volume() != "" && m.target == dir: // above it, a volume can have other files
			volumes = append(volumes, m.volume())
		default:
			bound = append(bound, cmdline.Quote(dir))
		}
	}
	// The name of the service is a guess from the configs, which may be a copy of another node's. So a deletion
	// specifies the container, or leaves the name to the user.
	id := cmp.Or(containerID(r.mounts), "$(docker compose ps -aq "+unknownService+")")
	var commands []string
	if len(bound) > 0 {
		commands = []string{"docker stop " + id, fmt.Sprintf("docker run --rm --volumes-from %s --user %d --entrypoint find "+
			"$(docker inspect -f '{{.Image}}' %[1]s) %[3]s -mindepth 1 -maxdepth 1 -exec rm -r '{}' '+'",
			id, os.Geteuid(), strings.Join(bound, " "))}
	}
	commands = append(commands, "docker rm -fv "+id) // without -v, an anonymous volume would keep its space
	if len(volumes) > 0 {
		commands = append(commands, "docker volume rm "+strings.Join(volumes, " "))
	}
	return append(commands, composeUp)
}

func (r Refusal) recoverCommands(x remedy.Recover) (sentence string, commands []string) {
	nodes, flags := []Node{r.Self}, "--new-cluster"
	if !x.NewCluster {
		nodes, flags = append(nodes, r.Others...), "--restore"
	}
	if x.Survivor != nil && !slices.ContainsFunc(nodes, func(n Node) bool { return n.ID == *x.Survivor }) {
		nodes = []Node{{ID: *x.Survivor, Host: x.Host, IsController: true}}
	}
	preferred := *cmp.Or(x.Prefer, &r.Self.ID)
	if x.Prefer != nil && preferred >= 0 && !slices.ContainsFunc(nodes, func(n Node) bool { return n.ID == preferred }) {
		nodes = append(nodes, Node{ID: preferred, Host: x.Host}) // it has joined after the recovery
	}
	nodes = slices.DeleteFunc(nodes, func(n Node) bool { return slices.Contains(x.Without, n.ID) })
	leader := slices.IndexFunc(nodes, func(n Node) bool { return n.IsController })
	if leader < 0 {
		return x.When + `, see "Recover in Compose" in docs/operate/backup.md.`, nil
	}
	for _, id := range x.Without {
		flags += fmt.Sprint(" --without ", id)
	}
	sentence = x.When + ", recover the cluster. The command shows what will be lost, and asks"
	hasPreference := x.Prefer != nil || r.Settings.HasRole("broker") // a controller has no records that would favor its history
	if len(x.Without) > 0 {
		sentence += ". Partitions with no replica left stay offline, and min.insync.replicas may need lowering (docs/operate/backup.md)"
	} else if len(nodes) > 1 && hasPreference && preferred >= 0 {
		flags += fmt.Sprint(" --prefer ", preferred)
		sentence += fmt.Sprintf(". If the nodes have two histories, it shows the newest record of each. --prefer continues that of node %d, "+
			"and keeps the other's records as stray logs", preferred)
	}
	commands = []string{"docker compose stop"} // also the clients
	if x.NewCluster {
		commands[0] += " " + r.Self.service() // the original keeps running
	}
	for i, n := range nodes {
		if i != leader {
			commands = append(commands, r.run(n, "--use-aliases -d -e "+recoverVariable+"=--standby"))
		}
	}
	commands = append(commands, r.run(nodes[leader], "--use-aliases -e "+recoverVariable+"='"+flags+"'"))
	if x.Survivor != nil {
		commands = append(commands, composeUp+" "+nodes[leader].service())
	}
	return sentence + ":", append(commands, composeUp)
}

func (r Refusal) runProgram(x remedy.Run) string {
	options := "--entrypoint " + x.Command[0]
	if x.AsRoot {
		options += " --user 0"
	}
	command := r.run(r.Self, options)
	for _, arg := range x.Command[1:] {
		command += " " + cmdline.Quote(arg)
	}
	return command
}

// run returns the command that starts another container on a node's data. It assumes that all nodes have
// anonymous volumes where this one does.
func (r Refusal) run(n Node, options string) string {
	var mounted []mount
	for _, dir := range r.Dirs {
		if m := mountOf(r.mounts, dir); m.isAnonymous() && !slices.Contains(mounted, m) {
			mounted = append(mounted, m)
			volume := m.volume()
			if n != r.Self {
				volume = fmt.Sprintf(`$(docker inspect -f '{{range .Mounts}}{{if eq .Destination %q}}{{or .Name .Source}}{{end}}{{end}}' `+
					`$(docker compose ps -aq %s))`, m.target, n.service())
			}
			options += " -v " + volume + ":" + cmdline.Quote(m.target)
		}
	}
	return "docker compose run --rm --no-deps " + options + " " + n.service()
}

var (
	serviceName = lazyregexp.New(`^\w[\w-]*$`)
	configName  = lazyregexp.New(`\b[a-z]+(\.[a-z0-9]+)+|\blisteners\b|--kafka-data`)
)

// listVariables returns a line with the variables of the configs that the message mentions.
func (r Refusal) listVariables() string {
	var all []string
	for _, word := range configName().FindAllString(r.Message, -1) {
		key := strings.ReplaceAll(strings.TrimPrefix(word, "--"), "-", ".")
		if config.Lookup(config.BrokerScope, key) == nil {
			continue
		}
		if item := word + " is " + r.nameOf(key); !slices.Contains(all, item) {
			all = append(all, item)
		}
	}
	if len(all) == 0 {
		return ""
	}
	return "In this container, " + strings.Join(all, ", ") + ".\n"
}

// nameOf returns the variable or flag that sets a config, and that no other one of this container overrides.
func (r Refusal) nameOf(key string) string {
	v := parse(r.Environ)
	if r.Settings.Origin(key) == "--set" {
		return "the command's --override " + key
	}
	if _, isRedpanda := v[redpandaSets]; isRedpanda && key == "node.id" {
		return "the command's --node-id"
	}
	name := strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
	used := []string{"KAFKA_KRAFT_" + name, "KAFKA_" + name, "KAFKA_CFG_" + name, "WEIR_" + name}
	if slices.Contains(bare[:], name) || key == "cluster.id" {
		used = append(used, name)
	}
	if key == "node.id" {
		used = append(used, "KAFKA_BROKER_ID", "KAFKA_CFG_BROKER_ID", "BROKER_ID")
	}
	found, _ := v.first(used...)
	if s := config.Lookup(config.BrokerScope, key); s != nil && s.Weir {
		return cmp.Or(found, "WEIR_"+name)
	}
	return cmp.Or(found, "KAFKA_"+name)
}
