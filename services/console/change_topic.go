package console

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"weir/client"
	"weir/client/peek"
	"weir/config"
)

// whole reads a number from a form; an empty field is otherwise.
func whole(r *http.Request, field, what string, otherwise int64) (int64, error) {
	text := strings.TrimSpace(r.PostFormValue(field))
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0, invalid("%s must be a number.", what)
	}
	return n, nil
}

// showNewTopic shows the form for a new topic. If the address names another topic, the form has its
// partitions and settings.
func showNewTopic(k *cluster, r *http.Request, f form) (*page, error) {
	if like := r.URL.Query().Get("like"); like != "" && f.Values == nil {
		t, err := k.topic(r.Context(), like)
		if err != nil {
			return nil, err
		}
		all, err := k.readSettings(r.Context(), client.TopicResource, t.Topic)
		if err != nil {
			return nil, err
		}
		var lines []string
		for _, s := range all {
			if s.Changed {
				lines = append(lines, s.Name+"="+s.Value)
			}
		}
		f.Values = url.Values{"partitions": {strconv.Itoa(len(t.Partitions))},
			"replicas": {strconv.Itoa(t.Partitions.NumReplicas())}, "settings": {strings.Join(lines, "\n")}}
	}
	return &page{Template: "create", Title: "New topic", Section: "topics", Data: f}, nil
}

func (s *Console) createTopic(k *cluster, r *http.Request) (string, error) {
	name := strings.TrimSpace(r.PostFormValue("name"))
	if err := client.CheckTopicName(name); err != nil {
		return "", err
	}
	partitions, err := whole(r, "partitions", "The number of partitions", -1)
	if err != nil {
		return "", err
	}
	replicas, err := whole(r, "replicas", "The replication factor", -1)
	if err != nil {
		return "", err
	}
	lines, err := pairs(r.PostFormValue("settings"), "=")
	if err != nil {
		return "", err
	}
	settings := map[string]*string{}
	for _, pair := range lines {
		settings[pair[0]] = new(config.ParseAmount(pair[0], pair[1]))
	}
	done, err := k.admin.CreateTopic(r.Context(), int32(partitions), int16(min(replicas, 1<<15-1)), settings, name)
	if err != nil {
		return "", reasonOfChange(err, done.ErrMessage)
	}
	return "/topics/" + name + "?done=created", nil
}

type deletePage struct {
	form
	topicFrame
	Records  int64
	Complete bool // Records counts all partitions
	Confirm  confirmation
}

func (s *Console) confirmDelete(k *cluster, r *http.Request, f form) (*page, error) {
	detail, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	p := &deletePage{form: f, topicFrame: frame(detail, "settings")}
	if lacks, isCertain := k.lacksDelete(detail.Topic); lacks && f.Values == nil {
		if isCertain {
			return nil, errLacksDelete
		}
		p.Problem = errLacksDelete.text + " The brokers deny the deletion unless it has Delete on the cluster."
	}
	p.Records, p.Complete = countOffsets(k.bounds(r.Context(), detail, time.Time{}))
	p.Confirm = confirmation{Fields: url.Values{shownField: {detail.ID.String()}}, Button: "Delete", Danger: true,
		Cancel: "/topics/" + detail.Topic + "/settings", Warning: k.lossWarning(r.Context(), detail.Topic)}
	return &page{Template: "delete", Title: "Delete " + detail.Topic, Section: "topics", Data: p}, nil
}

// lossWarning returns the warning for deleting an internal topic or its records, or "".
func (c *cluster) lossWarning(ctx context.Context, topic string) string {
	if found := peek.FindInternalTopics(ctx, c.Client, topic); len(found) > 0 {
		return "This topic stores " + found[0].Stores + ". " + sentence(found[0].Deleted)
	}
	return ""
}

// checkSameTopic fails if the topic of a request is not the one that its confirmation has shown. Only
// an internal topic needs a confirmation.
func (c *cluster) checkSameTopic(r *http.Request) error {
	if !r.PostForm.Has(shownField) { // the user of a script may lack Describe
		if warning := c.lossWarning(r.Context(), r.PathValue("topic")); warning != "" {
			return invalid("Nothing was deleted without a confirmation. %s", warning)
		}
		return nil
	}
	t, err := c.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return err
	}
	return checkUnchanged(r, t.ID.String(), "Topic "+t.Topic+" was recreated")
}

func (s *Console) deleteTopic(k *cluster, r *http.Request) (string, error) {
	if err := k.checkSameTopic(r); err != nil {
		return "", err
	}
	name := r.PathValue("topic")
	failed, err := k.DeleteTopics(r.Context(), []string{name})
	if err == nil {
		err = failed[name]
	}
	return "/?done=deleted", err
}

func (s *Console) addPartitions(k *cluster, r *http.Request) (string, error) {
	topic := r.PathValue("topic")
	n, err := whole(r, "partitions", "The number of partitions", 0)
	if err != nil {
		return "", err
	}
	if found := peek.FindInternalTopics(r.Context(), k.Client, topic); len(found) > 0 {
		return "", invalid("No partition was added, because this topic stores %s. %s", found[0].Stores, sentence(found[0].Grown))
	}
	done, err := k.admin.UpdatePartitions(r.Context(), int(n), topic)
	if err != nil {
		return "", err
	}
	if d := done[topic]; d.Err != nil {
		return "", reasonOfChange(d.Err, d.ErrMessage)
	}
	return "/topics/" + topic + "/partitions?done=partitions", nil
}
