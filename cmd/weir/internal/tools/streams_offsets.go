package tools

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"weir/client"
)

// seek sets the offsets of partitions to those of a timestamp of the protocol.
func (t *streamsReset) seek(
	ctx context.Context, offsets newOffsets, partitions []client.TopicPartition, timestamp int64,
) error {
	found, err := t.kafka.ListOffsets(ctx, partitions, timestamp)
	for _, p := range partitions {
		if err = first(err, found[p].Err); err != nil {
			return err
		}
		offsets[p] = found[p].Offset
	}
	return nil
}

// inputOffsets computes the new offsets by the options.
func (t *streamsReset) inputOffsets(ctx context.Context, partitions []client.TopicPartition) (newOffsets, error) {
	offsets := newOffsets{}
	switch {
	case t.toOffset.Given():
		for _, p := range partitions {
			offsets[p] = t.toOffset.Int64()
		}
		if err := t.conversion(); err != nil {
			return nil, err
		}
		return offsets, t.inRange(ctx, offsets, partitions)
	case t.toLatest.Given():
		return offsets, t.seek(ctx, offsets, partitions, -1)
	case t.shiftBy.Given():
		return offsets, t.shift(ctx, offsets, partitions)
	case t.toDatetime.Given():
		since, err := parseDatetime(t.toDatetime.Text())
		if err != nil {
			return nil, t.notRead("java.text.ParseException",
				strings.TrimPrefix(err.Error(), "java.text.ParseException: "))
		}
		return offsets, t.seekTime(ctx, offsets, partitions, since)
	case t.byDuration.Given():
		ago, err := parseDuration(t.byDuration.Text())
		if err != nil {
			return nil, &client.Exception{Class: "java.time.format.DateTimeParseException", Message: err.Error()}
		}
		return offsets, t.seekTime(ctx, offsets, partitions, time.Now().Add(-ago))
	case t.fromFile.Given():
		planned, err := t.plan()
		if err != nil {
			return nil, err
		}
		for _, p := range partitions {
			offset, ok := planned[p]
			if !ok {
				return nil, fmt.Errorf("%s has no offset for %s", t.fromFile.Text(), p)
			}
			offsets[p] = offset
		}
		return offsets, t.inRange(ctx, offsets, partitions)
	}
	return offsets, t.seek(ctx, offsets, partitions, -2)
}

// shift moves the committed offsets. A partition without one starts at its end.
func (t *streamsReset) shift(ctx context.Context, offsets newOffsets, partitions []client.TopicPartition) error {
	committed, err := t.kafka.Committed(ctx, t.id)
	if err != nil {
		return err
	}
	if err := t.seek(ctx, offsets, partitions, -1); err != nil {
		return err
	}
	for _, p := range partitions {
		if c, ok := committed[p]; ok {
			offsets[p] = c.Offset
		}
		offsets[p] += t.shiftBy.Int64()
	}
	return first(t.conversion(), t.inRange(ctx, offsets, partitions))
}

// seekTime sets the offsets to the first records since a time, or to the ends.
func (t *streamsReset) seekTime(
	ctx context.Context, offsets newOffsets, partitions []client.TopicPartition, since time.Time,
) error {
	if err := t.seek(ctx, offsets, partitions, since.UnixMilli()); err != nil {
		return err
	}
	for _, p := range partitions {
		if offsets[p] >= 0 {
			continue
		}
		if err := t.seek(ctx, offsets, []client.TopicPartition{p}, -1); err != nil {
			return err
		}
		fmt.Fprintf(t.Out, "Partition %d from topic %s is empty, without a committed record. Falling back to latest "+
			"known offset.\n", p.Partition, p.Topic)
	}
	return nil
}

// inRange replaces offsets outside the log with the start or the end of the log.
func (t *streamsReset) inRange(ctx context.Context, offsets newOffsets, partitions []client.TopicPartition) error {
	starts, ends := newOffsets{}, newOffsets{}
	if err := first(t.seek(ctx, starts, partitions, -2), t.seek(ctx, ends, partitions, -1)); err != nil {
		return err
	}
	for _, p := range partitions {
		switch offset := offsets[p]; {
		case offset >= ends[p]:
			fmt.Fprintf(t.Out, "New offset (%d) is higher than latest offset. Value will be set to %d\n",
				offset, ends[p])
			offsets[p] = ends[p]
		case offset <= starts[p]:
			fmt.Fprintf(t.Out, "New offset (%d) is lower than earliest offset. Value will be set to %d\n",
				offset, starts[p])
			offsets[p] = starts[p]
		}
	}
	return nil
}

// notRead returns the error of a file or time that cannot be read.
func (t *streamsReset) notRead(class, message string) error {
	fmt.Fprintln(t.Err, "ERROR: Resetting offsets failed.")
	return &client.Exception{Class: class, Message: message}
}

// conversion returns the error of reading the options.
func (t *streamsReset) conversion() error {
	if err := t.ValueError(); err != nil {
		return &client.Exception{Class: "joptsimple.OptionArgumentConversionException", Message: err.Error()}
	}
	return nil
}

// plan reads the offsets in the file of --from-file.
func (t *streamsReset) plan() (newOffsets, error) {
	text, err := os.ReadFile(t.fromFile.Text())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, t.notRead("java.io.IOException", "Unable to read file "+t.fromFile.Text())
	}
	if err != nil {
		return nil, t.notRead("java.io.IOException", err.Error())
	}
	wrong := func(message string) error { return t.notRead("java.text.ParseException", message) }
	if len(text) == 0 {
		return nil, wrong("Error parsing reset plan CSV file. It is empty,")
	}
	offsets := newOffsets{}
	for line := range strings.SplitSeq(strings.TrimRight(string(text), "\n"), "\n") {
		parts := strings.Split(line, ",")
		if len(parts) != 3 {
			return nil, wrong("Reset plan CSV file is not following the format `TOPIC,PARTITION,OFFSET`.")
		}
		partition, bad := strconv.ParseInt(parts[1], 10, 32)
		offset, worse := strconv.ParseInt(parts[2], 10, 64)
		if first(bad, worse) != nil {
			return nil, wrong("Reset plan CSV file is not following the format `TOPIC,PARTITION,OFFSET`.")
		}
		offsets[client.TopicPartition{Topic: parts[0], Partition: int32(partition)}] = offset
	}
	return offsets, nil
}
