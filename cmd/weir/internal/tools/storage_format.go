package tools

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/broker/datadir"
	"weir/client"
	"weir/cmd/weir/internal/container"
	"weir/config"
	"weir/controller"
	"weir/internal/sys/direntry"
	"weir/protocol"
)

// served returns the highest level up to wanted that Weir supports. New clusters do not use
// features that Weir lacks.
func served(name string, wanted int16) int16 {
	f, _ := controller.SupportedFeature(name)
	return min(wanted, f.Max)
}

// checkLevel checks the level that the user has chosen for a feature.
func checkLevel(f *feature, level, metadata int16) error {
	supported, _ := controller.SupportedFeature(f.name)
	switch {
	case level < 0 || level > supported.Max:
		return illegal("No feature:%s with feature level %d", f.name, level)
	case f.needs(level) > metadata:
		return illegal("%s could not be set to %d because it depends on %s level %d",
			f.name, level, metadataFeature, f.needs(level))
	}
	return nil
}

func checkKRaft(chosen map[string]int16, dynamic bool) error {
	const remedy = " controller.quorum.voters is empty and one of the flags --standalone, --initial-controllers, or " +
		"--no-initial-controllers is used. For dynamic controllers support, try "
	level, given := chosen["kraft.version"]
	switch {
	case given && level == 0 && dynamic:
		return errors.New("Cannot set kraft.version to 0 if" + remedy +
			"removing the --feature flag for kraft.version.")
	case given && level > 0 && !dynamic:
		return fmt.Errorf("Cannot set kraft.version to %d unless%susing one of --standalone, --initial-controllers, "+
			"or --no-initial-controllers and removing controller.quorum.voters.", level, remedy)
	}
	return nil
}

// format prepares the directories of a node, so that its first start founds a cluster with the
// given id, features and users.
func (t *storageTool) format() error {
	s, err := brokerSettings(t.config.Text())
	if err != nil {
		return err
	}
	t.id = t.cluster.Text()
	if id := s.ClusterID(); id != "" && container.IsContainer(os.Environ()) {
		t.id = id // container libraries ignore CLUSTER_ID and call this tool with a random id
	}
	dynamic := len(s.Voters()) == 0
	if !dynamic && (t.founders.Given() || t.standalone.Given()) {
		return errors.New("You cannot specify controller.quorum.voters and format the node with " +
			"--initial-controllers or --standalone. If you want to use dynamic quorum, please remove " +
			"controller.quorum.voters and specify controller.quorum.bootstrap.servers instead.")
	}
	voters, err := t.voters(s)
	if err != nil {
		return err
	}
	if dynamic && len(voters) == 0 && !t.noControllers.Given() && s.IsSet("process.roles") && s.HasRole("controller") {
		return errors.New("Because controller.quorum.voters is not set on this controller, you must specify one of " +
			"the following: --standalone, --initial-controllers, or --no-initial-controllers.")
	}
	levels, err := t.featureLevels(dynamic)
	if err != nil {
		return err
	}
	credentials, err := container.Credentials(os.Environ(), s)
	if err != nil {
		return err
	}
	credentials = append(credentials, t.scram.Values()...)
	if len(credentials) > 0 && levels[metadataFeature] < scramSince {
		return errors.New("SCRAM is only supported in metadata.version 3.5-IV2 or later.")
	}
	var users []controller.Record
	for _, text := range credentials {
		user, err := scramUser(text)
		if err != nil {
			return err
		}
		users = append(users, user)
	}
	return t.writeAll(s, levels, users, voters)
}

// voters returns the directory ids of the first voters, by node id. The result is empty if the
// options do not name the voters.
func (t *storageTool) voters(s *config.Static) (map[int32]protocol.UUID, error) {
	if t.standalone.Given() {
		if !s.HasRole("controller") {
			return nil, errors.New("You can only use --standalone on a controller.")
		}
		return map[int32]protocol.UUID{s.NodeID(): randomID()}, nil
	}
	if !t.founders.Given() {
		return nil, nil
	}
	voters := map[int32]protocol.UUID{}
	for text := range strings.SplitSeq(t.founders.Text(), ",") {
		node, directory, err := parseVoter(strings.TrimSpace(text))
		if err != nil {
			return nil, err
		}
		voters[node] = directory
	}
	return voters, nil
}

// parseVoter reads id@host:port:directory.
func parseVoter(text string) (int32, protocol.UUID, error) {
	fail := func(format string, a ...any) (int32, protocol.UUID, error) {
		return 0, protocol.UUID{}, illegal(format, a...)
	}
	id, address, ok := strings.Cut(text, "@")
	node, err := strconv.ParseInt(id, 10, 32)
	switch {
	case !ok:
		return fail("No @ found in dynamic voter string.")
	case id == "":
		return fail("Invalid @ at beginning of dynamic voter string.")
	case err != nil:
		return fail("Failed to parse node id in dynamic voter string.")
	case node < 0:
		return fail("Invalid negative node id %d in dynamic voter string.", node)
	case address == "":
		return fail("No hostname found after node id.")
	}
	rest := ""
	if host, bracketed := strings.CutPrefix(address, "["); bracketed {
		if _, rest, ok = strings.Cut(host, "]"); !ok {
			return fail("Hostname began with left bracket, but no right bracket was found.")
		}
	} else if i := strings.Index(address, ":"); i < 0 {
		return fail("No colon following hostname could be found.")
	} else {
		rest = address[i:]
	}
	rest, ok = strings.CutPrefix(rest, ":")
	if !ok {
		return fail("Port section must start with a colon.")
	}
	port, uuid, ok := strings.Cut(rest, ":")
	number, err := strconv.ParseInt(port, 10, 32)
	switch {
	case !ok:
		return fail("No colon following port could be found.")
	case err != nil:
		return fail("Failed to parse port in dynamic voter string.")
	case number < 0 || number > 65535:
		return fail("Invalid port %d in dynamic voter string.", number)
	}
	directory, err := protocol.ParseUUID(uuid)
	if err != nil {
		return fail("Failed to parse directory ID in dynamic voter string.")
	}
	return int32(node), directory, nil
}

// writeAll formats the directories that are not formatted yet.
func (t *storageTool) writeAll(
	s *config.Static, levels map[string]int16, users []controller.Record, voters map[int32]protocol.UUID,
) error {
	empty, err := t.unformatted(s)
	if err != nil {
		return err
	}
	if len(empty) == 0 {
		fmt.Fprintln(t.Out, "All of the log directories are already formatted.")
		return nil
	}
	records := append(featureRecords(levels), users...)
	fmt.Fprintf(t.Out, "Bootstrap metadata: BootstrapMetadata(records=[%s], metadataVersionLevel=%d, source=format "+
		"command)\n", describe(records), levels[metadataFeature])
	version, _ := metadataName(levels[metadataFeature])
	client.HashOrder(empty, 0)
	for _, dir := range empty {
		kind := "data directory"
		id := randomID()
		bootstrap := []byte(nil)
		if dir == s.MetadataLogDir() {
			kind = "metadata directory"
			directory, votes := voters[s.NodeID()]
			switch {
			case votes:
				kind = "dynamic metadata voter directory"
				id = directory
			case len(voters) > 0:
				kind = "dynamic metadata directory"
			}
			if s.HasRole("controller") {
				bootstrap = controller.AppendBatch(nil, 0, records)
			}
		}
		fmt.Fprintf(t.Out, "Formatting %s %s with metadata.version %s.\n", kind, dir, version)
		if err := datadir.Format(datadir.Files(s), dir, t.id, s.NodeID(), id, bootstrap); err != nil {
			return fmt.Errorf("Error while writing meta.properties file %s: %w", dir, err)
		}
	}
	return nil
}

// unformatted returns the directories that are not formatted. It returns an error if another
// directory belongs to a different node.
func (t *storageTool) unformatted(s *config.Static) ([]string, error) {
	var empty []string
	for _, dir := range directories(s) {
		name := filepath.Join(dir, direntry.MetaProperties)
		if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
			empty = append(empty, dir)
			continue
		}
		p, err := client.Load(name)
		node := strconv.Itoa(int(s.NodeID()))
		switch {
		case err != nil:
			return nil, err
		case p["cluster.id"] != t.id:
			return nil, javaError("java.lang.RuntimeException",
				fmt.Sprintf("Invalid cluster.id in: %s. Expected %s, but read %s", name, t.id, p["cluster.id"]))
		case p["node.id"] != node:
			return nil, javaError("java.lang.RuntimeException",
				fmt.Sprintf("Stored node id %s doesn't match previous node id %s in %s. "+
					"If you moved your data, make sure your configured node id matches. If you intend to create a "+
					"new node, you should remove all data in your data directories.",
					p["node.id"], node, name))
		case !t.ignore.Given():
			return nil, fmt.Errorf("Log directory %s is already formatted. Use --ignore-formatted to ignore this "+
				"directory and format the others.", dir)
		}
	}
	return empty, nil
}

// featureRecords returns the records of levels: metadata.version first, then the others by name.
// The level of kraft.version has no record in Kafka.
func featureRecords(levels map[string]int16) []controller.Record {
	names := sortedKeys(levels)
	i := slices.Index(names, metadataFeature)
	names = append([]string{metadataFeature}, slices.Delete(names, i, i+1)...)
	var records []controller.Record
	for _, name := range names {
		if levels[name] > 0 {
			records = append(records, &controller.FeatureLevelRecord{Name: name, Level: levels[name]})
		}
	}
	return records
}

// describe formats records as Kafka does. It leaves out credentials, because the output may end up
// in a log.
func describe(records []controller.Record) string {
	var all []string
	for _, r := range records {
		text := ""
		switch r := r.(type) {
		case *controller.FeatureLevelRecord:
			if r.Name == "kraft.version" {
				continue
			}
			text = fmt.Sprintf("FeatureLevelRecord(name='%s', featureLevel=%d)", r.Name, r.Level)
		case *controller.SCRAMRecord:
			text = fmt.Sprintf("UserScramCredentialRecord(name='%s', mechanism=%d, iterations=%d)",
				r.Name, r.Mechanism, r.Credential.Iterations)
		}
		all = append(all, "ApiMessageAndVersion("+text+" at version 0)")
	}
	return strings.Join(all, ", ")
}

// scramUser reads a value of --add-scram, such as SCRAM-SHA-256=[name=alice,password=secret].
func scramUser(text string) (controller.Record, error) {
	mechanism, list, ok := strings.Cut(strings.TrimSpace(text), "=")
	kind := slices.Index([]string{"SCRAM-SHA-256", "SCRAM-SHA-512"}, mechanism) + 1
	switch {
	case !ok:
		return nil, fmt.Errorf("Failed to find equals sign in SCRAM argument '%s'", text)
	case kind == 0:
		return nil, fmt.Errorf("The add-scram mechanism %s is not supported.", mechanism)
	case !strings.HasPrefix(list, "["):
		return nil, errors.New("Expected configuration string to start with [")
	case !strings.HasSuffix(list, "]"):
		return nil, errors.New("Expected configuration string to end with ]")
	}
	given := map[string]string{}
	for part := range strings.SplitSeq(list[1:len(list)-1], ",") {
		name, value, ok := strings.Cut(part, "=")
		if !ok {
			return nil, fmt.Errorf("No equals sign found in SCRAM component: %s", part)
		}
		if len(value) >= 2 && strings.HasPrefix(value, `"`) && strings.HasSuffix(value, `"`) {
			value = value[1 : len(value)-1]
		}
		given[name] = value
	}
	return scramRecord(int8(kind), strings.ReplaceAll(mechanism, "-", "_"), given)
}

// scramRecord makes the credential of a user from the parts of --add-scram.
func scramRecord(kind int8, mechanism string, given map[string]string) (controller.Record, error) {
	setting := func(name string) (string, bool) {
		v, ok := given[name]
		delete(given, name)
		return v, ok
	}
	name, ok := setting("name")
	if !ok {
		return nil, errors.New("You must supply 'name' to add-scram")
	}
	encoded, hasSalt := setting("salt")
	salt, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil, fmt.Errorf("Failed to decode given salt: %s", encoded)
	}
	iterations := 4096
	if n, ok := setting("iterations"); ok {
		if iterations, err = strconv.Atoi(n); err != nil {
			return nil, fmt.Errorf("Failed to parse iterations count: %s", n)
		}
	}
	password, hasPassword := setting("password")
	salted, hasSalted := setting("saltedpassword")
	key, err := base64.StdEncoding.DecodeString(salted)
	switch {
	case !hasPassword && !hasSalted:
		return nil, errors.New("You must supply one of 'password' or 'saltedpassword' to add-scram")
	case !hasPassword && !hasSalt:
		return nil, errors.New("You must supply 'salt' with 'saltedpassword' to add-scram")
	case !hasPassword && err != nil:
		return nil, errors.New("Failed to decode given saltedPassword") // the value is a secret
	case len(given) > 0:
		return nil, fmt.Errorf("Unknown SCRAM configurations: %s", strings.Join(sortedKeys(given), ", "))
	case iterations < 4096:
		return nil, fmt.Errorf("The 'iterations' value must be >= 4096 for add-scram using %s", mechanism)
	case iterations > 16384:
		return nil, fmt.Errorf("The 'iterations' value must be <= 16384 for add-scram using %s", mechanism)
	}
	if !hasSalt {
		id := randomID()
		salt = id[:]
	}
	if hasPassword {
		return controller.NewSCRAMRecord(name, kind, salt, int32(iterations), password)
	}
	return controller.SaltedSCRAMRecord(name, kind, salt, int32(iterations), key), nil
}
