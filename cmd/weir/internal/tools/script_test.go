package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A scenario is a text file. Its lines are:
//
//	# comment
//	= FILE TEXT            write a file for the next commands; \n stands for a new line, and @dir
//	                       for their directory
//	+ GROUP TOPIC [NAME]   start a consumer, as a static member if it has a name
//	* GROUP TOPIC          start a member of a share group, which finishes the first records
//	& GROUP TOPIC          start a member of a streams group, which commits an offset
//	-                      stop the consumers
//	< TOPIC KEY VALUE      write a record to partition 0
//	$ COMMAND ARGUMENTS    run a command; <FILE is its standard input
//	% COMMAND ARGUMENTS    the same, for output that has no fixed order
//	~ COMMAND ARGUMENTS    the same, for output whose numbers are measured
//	> LINE                 what it prints on standard output
//	! LINE                 what it prints on standard error
//	exit CODE              its exit code, unless that is 0
//
// Among the arguments, @ stands for --bootstrap-server and the address of a broker, and @@ for
// --bootstrap-controller and that of a controller. @broker and @controller are the addresses alone.
// The folder segment contains a copy of testdata/segment.
type step struct {
	kind byte
	line string
	want string // the lines after a command
}

func readScenario(t *testing.T, path string) []step {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var steps []step
	for line := range strings.Lines(string(text)) {
		switch last := len(steps) - 1; {
		case line[0] == '>' || line[0] == '!' || strings.HasPrefix(line, "exit "):
			steps[last].want += line
		default:
			steps = append(steps, step{line[0], strings.TrimSuffix(line, "\n"), ""})
		}
	}
	return steps
}

// patience is how long brokers may take to learn of a change that another broker has confirmed.
// Commands that change nothing run again until they print what is expected.
const patience = 30 * time.Second

// servers are the addresses of a broker and of a controller.
type servers struct{ broker, controller string }

// arguments splits a line, and fills in the addresses.
func (s servers) arguments(line string) []string {
	var out []string
	for _, word := range words(line) {
		switch word {
		case "@":
			out = append(out, "--bootstrap-server", s.broker)
		case "@@":
			out = append(out, "--bootstrap-controller", s.controller)
		default:
			out = append(out, strings.NewReplacer("@broker", s.broker, "@controller", s.controller).Replace(word))
		}
	}
	return out
}

// invocation is a command of a scenario.
type invocation struct {
	name, stdin string // stdin is a file, or empty
	args        []string
}

func newInvocation(words []string) invocation {
	c := invocation{name: words[0], args: words[1:]}
	if last := len(c.args) - 1; last >= 0 && strings.HasPrefix(c.args[last], "<") {
		c.stdin, c.args = c.args[last][1:], c.args[:last]
	}
	return c
}

var testdata, _ = filepath.Abs("testdata") // tests change the working directory

// play runs the steps of a scenario in an empty directory, and returns what each command printed.
// It leaves the directory empty.
func play(
	t *testing.T, steps []step, reference servers, dir string, command func(*testing.T, invocation) result,
) []string {
	t.Helper()
	defer empty(t, dir)
	if err := os.CopyFS(filepath.Join(dir, "segment"), os.DirFS(filepath.Join(testdata, "segment"))); err != nil {
		t.Fatal(err)
	}
	out := make([]string, len(steps))
	var members []func()
	leave := func() {
		for _, end := range members {
			end()
		}
		members = nil
	}
	defer leave()
	for i, s := range steps {
		args := reference.arguments(s.line[1:])
		switch s.kind {
		case '=':
			_, text, _ := strings.Cut(s.line[2:], " ")
			write(t, filepath.Join(dir, args[0]), strings.NewReplacer(`\n`, "\n", "@dir", dir).Replace(text))
		case '+':
			members = append(members, join(t, reference.broker, args))
		case '*':
			members = append(members, share(t, reference.broker, args[0], args[1]))
		case '&':
			members = append(members, stream(t, reference.broker, args[0], args[1]))
		case '-':
			leave()
		case '<':
			c := franz(t, reference.broker, kgo.RecordPartitioner(kgo.ManualPartitioner()))
			err := c.ProduceSync(t.Context(),
				&kgo.Record{Topic: args[0], Key: []byte(args[1]), Value: []byte(args[2])}).FirstErr()
			c.Close()
			if err != nil {
				t.Fatal(err)
			}
		case '$', '%', '~':
			reads := slices.ContainsFunc(args, func(a string) bool {
				return slices.Contains([]string{"--describe", "--list", "--verify"}, a)
			})
			if !reads && reference.broker != "" {
				agree(t, reference.broker)
			}
			for end := time.Now().Add(patience); ; <-time.After(20 * time.Millisecond) {
				out[i] = command(t, newInvocation(args)).
					clean(s.kind, len(args) == 1 || slices.Contains(args, "--help"))
				out[i] = strings.ReplaceAll(out[i], dir, "@dir")
				if out[i] == s.want || !reads || s.want == "" || time.Now().After(end) {
					break
				}
			}
		}
	}
	return out
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// empty removes everything in a directory.
func empty(t *testing.T, dir string) {
	t.Helper()
	all, err := os.ReadDir(dir)
	for _, e := range all {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	if err != nil {
		t.Error(err)
	}
}

// agree waits until all brokers list the same topics. A command may ask another broker than the
// command before it, and a broker learns of a deletion a moment after the client.
func agree(t *testing.T, server string) {
	t.Helper()
	c := franz(t, server)
	defer c.Close()
	brokers, err := kadm.NewClient(c).ListBrokers(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(patience); time.Now().Before(end); <-time.After(5 * time.Millisecond) {
		lists := map[string]bool{}
		for _, b := range brokers {
			var names []string
			if r, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), c.Broker(int(b.NodeID))); err == nil {
				for _, topic := range r.Topics {
					names = append(names, *topic.Topic)
				}
			}
			slices.Sort(names)
			lists[strings.Join(names, " ")] = true
		}
		if len(lists) == 1 {
			return
		}
	}
	t.Fatalf("after %v, the brokers still list different topics", patience)
}

// join starts a consumer of a group, and waits until it has partitions. The result ends it.
func join(t *testing.T, server string, args []string) func() {
	t.Helper()
	assigned := make(chan struct{}, 100)
	opts := []kgo.Opt{
		kgo.ClientID("member"), kgo.ConsumerGroup(args[0]), kgo.ConsumeTopics(args[1]),
		kgo.DisableAutoCommit(), kgo.Balancers(kgo.RangeBalancer()),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { assigned <- struct{}{} }),
	}
	if len(args) > 2 {
		opts = append(opts, kgo.InstanceID(args[2]))
	}
	c := franz(t, server, opts...)
	select {
	case <-assigned:
	case <-time.After(time.Minute):
		c.Close()
		t.Fatalf("the consumer of group %s has no partitions after a minute", args[0])
	}
	return func() {
		c.Close()
		if len(args) > 2 { // otherwise a static member stays for a while
			admin := kadm.NewClient(franz(t, server))
			defer admin.Close()
			if _, err := admin.LeaveGroup(t.Context(), kadm.LeaveGroup(args[0]).InstanceIDs(args[2])); err != nil {
				t.Error(err)
			}
		}
	}
}

// share starts a member of a share group, and finishes the first records that it gets. The result
// ends it.
func share(t *testing.T, server, group, topic string) func() {
	t.Helper()
	c := franz(t, server, kgo.ClientID("member"), kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for records := 0; records == 0; {
		fetches := c.PollFetches(ctx)
		c.MarkAcks(kgo.AckAccept, fetches.Records()...)
		records = fetches.NumRecords()
		if err := errors.Join(ctx.Err(), c.FlushAcks(ctx)); err != nil {
			c.Close()
			t.Fatalf("a member of share group %s: %v", group, err)
		}
	}
	return c.Close
}

func franz(t *testing.T, server string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(server))...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// words splits a command line at spaces. Text in single quotes stays together.
func words(line string) []string {
	var out []string
	quoted, word := false, false
	var b strings.Builder
	for _, r := range line {
		switch {
		case r == '\'':
			quoted = !quoted
			word = true
		case r == ' ' && !quoted:
			if word {
				out = append(out, b.String())
				b.Reset()
			}
			word = false
		default:
			b.WriteRune(r)
			word = true
		}
	}
	if word {
		out = append(out, b.String())
	}
	return out
}

// result is the output and the exit code of a command.
type result struct {
	stdout, stderr string
	code           int
}

var (
	// Each is replaced by as many characters, because columns depend on the length.
	address = regexp.MustCompile(`127\.0\.0\.1[: ]\d{4,5}\b(?: {1,2}\(\d\))?`)
	random  = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	// The ids that franz-go gives to members of share groups.
	member  = regexp.MustCompile(`[\w-]{22}==`)
	moment  = regexp.MustCompile(`\b1[78]\d{11}\b|\b20\d\d-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?Z?`)
	topicID = regexp.MustCompile(`TopicId: [\w-]{22}`)
	// Weir prints no secrets.
	secret = regexp.MustCompile(`salt=\[[^]]*\], storedKey=\[[^]]*\], serverKey=\[[^]]*\], `)
	dirID  = regexp.MustCompile(`directory\.id=[\w-]{22}`)
	epoch  = regexp.MustCompile(`\bEpoch: \d+`)
	// A rate over less than a millisecond is infinite.
	number = regexp.MustCompile(`\d+(?:\.\d+)?(?:E-?\d+)?|\bInfinity\b`)
	// New clusters of Weir have other levels of these features.
	levels = regexp.MustCompile(`ApiMessageAndVersion\(FeatureLevelRecord\(name='(?:share|streams)\.version', ` +
		`featureLevel=\d\) at version 0\)(?:, )?|` +
		`(?m:^Feature: (?:share|streams|kraft|weir\.security)\.version.*\n)`)
	dirs    = regexp.MustCompile(`"log_dirs":\[[^]]*\]`)
	logLine = regexp.MustCompile(`^(?:\[20\d\d-\d\d-\d\d )?\d\d:\d\d:\d\d[,.]\d+`)
	commit  = regexp.MustCompile(` \(Commit:[0-9a-f]+\)`)
	// What Java puts before the message of an exception.
	class = regexp.MustCompile(`^(?:Exception in thread "[^"]*" ` +
		`)?(?:(?:[a-z]\w*\.)+[A-Z][\w$]*(?:Exception|Error)(?:: |$))+`)
	trace  = regexp.MustCompile(`^(?:\t(?:at |\.\.\. \d+ more|Suppressed: )|Caused by: )`)
	blanks = regexp.MustCompile(`[ \t]+`)
	usage  = regexp.MustCompile(`(?m)^(Option(?: \(\* = required\))? +)Description *\n(?:.*\n)*`)
)

// withoutTraces removes lines of the log, and Java's stack traces, of which Weir prints none. The
// message of an exception stays, unless the tool has said it before.
func withoutTraces(text, said string) string {
	var b strings.Builder
	cut, logged := false, false
	for line := range strings.Lines(text) {
		message := line[len(class.FindString(strings.TrimSuffix(line, "\n"))):]
		// Kafka's client logs an unknown topic with its exception. Other exceptions in the log are
		// what the tool tells the user.
		ofLog := logged && strings.Contains(line, "UnknownTopicOrPartitionException")
		logged = logLine.MatchString(line)
		switch {
		case logged, ofLog, trace.MatchString(line), cut && line == "\n",
			message != line && strings.Contains(said, strings.TrimSpace(message)):
			cut = true
			continue
		}
		cut = false
		b.WriteString(message)
		said += message
	}
	return b.String()
}

// clean removes what differs between two runs, by the kind of the step. A usage text becomes a
// line, with the options if whole is set.
func (r result) clean(kind byte, whole bool) string {
	stdout := withoutTraces(r.stdout, "")
	stderr := withoutTraces(r.stderr, stdout)
	var b strings.Builder
	for i, text := range []string{stdout, stderr} {
		if whole && strings.HasPrefix(text, "usage: ") {
			text, _, _ = strings.Cut(text, "\n\n") // Weir describes the arguments in its own words
		}
		text = usage.ReplaceAllStringFunc(text, func(s string) string {
			if whole {
				return optionColumn(s)
			}
			return "usage\n"
		})
		text = address.ReplaceAllStringFunc(text, func(s string) string {
			return s[:10] + strings.Map(anyDigit, s[10:])
		})
		text = random.ReplaceAllString(text, "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx")
		text = member.ReplaceAllString(text, strings.Repeat("x", 24))
		text = levels.ReplaceAllString(text, "")
		text = secret.ReplaceAllString(text, "")
		text = dirID.ReplaceAllString(text, "directory.id=ID")
		text = epoch.ReplaceAllString(text, "Epoch: N")
		text = topicID.ReplaceAllString(text, "TopicId: ID")
		text = commit.ReplaceAllString(text, "")
		text = dirs.ReplaceAllString(text, `"log_dirs":[DIRS]`)
		text = moment.ReplaceAllStringFunc(text, func(s string) string { return strings.Repeat("T", len(s)) })
		if text != "" && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		switch kind {
		case '~':
			text = blanks.ReplaceAllString(number.ReplaceAllString(text, "N"), " ")
		case '%':
			all := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \n\t,=[](){}", r) })
			slices.Sort(all)
			text = strings.Join(all, " ") + "\n"
		}
		for line := range strings.Lines(text) {
			b.WriteString(">!"[i:i+1] + strings.TrimRight(" "+line, " \n") + "\n")
		}
	}
	if r.code != 0 {
		fmt.Fprintf(&b, "exit %d\n", r.code)
	}
	return b.String()
}

func anyDigit(r rune) rune {
	if r >= '0' && r <= '9' {
		return 'N'
	}
	return r
}

// optionColumn returns the left column of a usage text in one line: the options and their values.
// Weir describes them in its own words.
func optionColumn(text string) string {
	width := len(usage.FindStringSubmatch(text)[1])
	var b strings.Builder
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		b.WriteString(" " + strings.TrimSpace(line[:min(width, len(line))]))
	}
	return "usage: " + strings.Join(strings.Fields(b.String()), " ") + "\n"
}
