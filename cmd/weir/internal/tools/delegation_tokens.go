package tools

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// tokenFlags are the options of kafka-delegation-tokens.
type tokenFlags struct {
	*flags.Options
	cluster                                   connection
	create, renew, expire, describe           *flags.Option
	owners, renewers                          *flags.Option
	lifetime, renewPeriod, expiryPeriod, hmac *flags.Option
}

func newTokenFlags() *tokenFlags {
	o := flags.NewOptions(false)
	f := &tokenFlags{Options: o}
	f.cluster.server = o.Value("bootstrap-server", "", "REQUIRED: The brokers to connect to first.")
	f.cluster.config = o.Value("command-config", "", "REQUIRED: A properties file for the admin client. Tokens need "+
		"a connection that is encrypted or authenticated.")
	f.create = o.Flag("create", "Create a token. --renewer-principal says which others may renew it.")
	f.renew = o.Flag("renew", "Renew a token for --renew-time-period.")
	f.expire = o.Flag("expire", "Expire a token after --expiry-time-period.")
	f.describe = o.Flag("describe", "Show the tokens of --owner-principal.")
	f.owners = o.Value("owner-principal", "", "The owner, as type:name.").Optional()
	f.renewers = o.Value("renewer-principal", "", "A principal that may renew the token, as type:name.").Optional()
	f.lifetime = o.Value("max-life-time-period", "",
		"How many milliseconds the token can live. -1 means delegation.token.max.lifetime.ms.").Long().Optional()
	f.renewPeriod = o.Value("renew-time-period", "",
		"How many milliseconds the token is renewed for. -1 means delegation.token.expiry.time.ms.").Long().Optional()
	f.expiryPeriod = o.Value("expiry-time-period", "", "After how many milliseconds the token expires. -1 means now.").
		Long().Optional()
	f.hmac = o.Value("hmac", "", "The HMAC of the token.").Optional()
	return f
}

func runDelegationTokens(ctx context.Context, args []string, s Streams) int {
	f := newTokenFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(err)
	}
	code, done := s.begin(f.Options, f.Named("help"), f.Named("version"),
		"This tool helps to create, renew, expire, or describe delegation tokens.")
	if done {
		return code
	}
	err := f.check()
	if err == nil {
		err = manageTokens(ctx, s, f)
	}
	if err != nil {
		return s.misuse(err)
	}
	return 0
}

func (f *tokenFlags) check() error {
	if flags.Given(f.create, f.renew, f.expire, f.describe) != 1 {
		return f.Misuse("Command must include exactly one action: --create, --renew, --expire or --describe")
	}
	err := f.Need(f.cluster.server, f.cluster.config)
	if err == nil && f.create.Given() {
		err = f.Need(f.lifetime)
	}
	if err == nil && f.renew.Given() {
		err = f.Need(f.hmac, f.renewPeriod)
	}
	if err == nil && f.expire.Given() {
		err = f.Need(f.hmac, f.expiryPeriod)
	}
	for _, o := range []*flags.Option{f.lifetime, f.renewPeriod, f.expiryPeriod, f.hmac} {
		if err == nil && o.Given() && len(o.Values()) == 0 {
			err = fmt.Errorf("Option %s needs a value", o)
		}
	}
	return first(err, f.Exclude(f.create, f.hmac, f.renewPeriod, f.expiryPeriod),
		f.Exclude(f.renew, f.renewers, f.lifetime, f.expiryPeriod, f.owners),
		f.Exclude(f.expire, f.renew, f.lifetime, f.renewPeriod, f.owners),
		f.Exclude(f.describe, f.renewPeriod, f.lifetime, f.hmac, f.expiryPeriod))
}

func tokenPrincipals(f *flags.Option) ([]string, error) {
	all := trimmed(f)
	for _, p := range all {
		if err := checkPrincipal(p); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func manageTokens(ctx context.Context, s Streams, f *tokenFlags) error {
	c, err := s.connect(f.cluster)
	if err != nil {
		return err
	}
	defer c.Close()
	owners, err := tokenPrincipals(f.owners)
	if err != nil {
		return err
	}
	switch {
	case f.create.Given():
		return createToken(ctx, s, c, f, owners)
	case f.describe.Given():
		return describeTokens(ctx, s, c, owners)
	}
	what := "renew"
	name := "renew-time-period"
	period := f.renewPeriod
	change := c.RenewToken
	if f.expire.Given() {
		what = "expire"
		name = "expire-time-period"
		period = f.expiryPeriod
		change = c.ExpireToken
	}
	text := f.hmac.Text()
	millis := period.Int64()
	if err := f.ValueError(); err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "Calling %s token operation with hmac :%s , %s :%d\n", what, text, name, millis)
	hmac, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return errors.New("--hmac is not base64: " + err.Error())
	}
	end, err := change(ctx, hmac, millis)
	if err != nil {
		return client.Execution(err)
	}
	fmt.Fprintf(s.Out, "Completed %s operation. New expiry date : %s", what, minute(end))
	return nil
}

func createToken(ctx context.Context, s Streams, c *client.Client, f *tokenFlags, owners []string) error {
	renewers, err := tokenPrincipals(f.renewers)
	if err != nil {
		return err
	}
	lifetime := f.lifetime.Int64()
	if err := f.ValueError(); err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "Calling create token operation with renewers :[%s] , max-life-time-period :%d\n",
		strings.Join(renewers, ", "), lifetime)
	owner := ""
	if len(owners) > 0 {
		owner = owners[0]
	}
	token, err := c.CreateToken(ctx, owner, renewers, lifetime)
	if err != nil {
		return client.Execution(err)
	}
	fmt.Fprintln(s.Out, "Created delegation token with tokenId :", token.ID)
	printTokens(s, []client.Token{*token})
	return nil
}

func describeTokens(ctx context.Context, s Streams, c *client.Client, owners []string) error {
	if len(owners) == 0 {
		fmt.Fprintln(s.Out, "Calling describe token operation for current user.")
	} else {
		fmt.Fprintf(s.Out, "Calling describe token operation for owners: [%s]\n", strings.Join(owners, ", "))
	}
	tokens, err := c.DescribeTokens(ctx, owners)
	if err != nil {
		return client.Execution(err)
	}
	fmt.Fprintf(s.Out, "Total number of tokens : %d", len(tokens))
	printTokens(s, tokens)
	return nil
}

func printTokens(s Streams, tokens []client.Token) {
	const row = "\n%-15s %-30s %-15s %-15s %-25s %-15s %-15s %-15s\n"
	fmt.Fprintf(s.Out, row, "TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE")
	for _, t := range tokens {
		fmt.Fprintf(s.Out, row, t.ID, base64.StdEncoding.EncodeToString(t.HMAC), t.Owner, t.Requester,
			"["+strings.Join(t.Renewers, ", ")+"]",
			minute(t.Issued), minute(t.Expires), minute(t.Max))
	}
}

func minute(millis int64) string { return time.UnixMilli(millis).Format("2006-01-02T15:04") }
