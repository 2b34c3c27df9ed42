package weir.compat;

import java.io.DataInputStream;
import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.util.Arrays;
import java.util.Collection;
import java.util.Optional;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;

/**
 * Where the files of a partition begin in a log directory of Weir: the first offset, and that of
 * the second file. docs/reference/formats/segment.md describes the files.
 */
public record LocalLog(long start, long next) {
    /** The log in the first directory that has it. */
    public static Optional<LocalLog> find(Collection<File> dirs, TopicPartition partition) {
        return dirs.stream().flatMap(dir -> Arrays.stream(names(dir, "")).filter(name -> isLog(name, partition)).map(name -> new File(dir, name)))
            .findFirst().map(LocalLog::read);
    }

    /** The name of the log ends with the id of the topic. */
    private static boolean isLog(String name, TopicPartition partition) {
        return name.startsWith(partition + ".") && name.length() == partition.toString().length() + 1 + Uuid.randomUuid().toString().length();
    }

    private static LocalLog read(File log) {
        String first = "", start = "0"; // the file and the offset that a .base file names
        for (String base : names(log, ".base")) {
            first = base.substring(0, base.indexOf('-'));
            start = base.substring(base.indexOf('-') + 1, base.indexOf('.'));
        }
        long[] offsets = {Long.parseLong(start), Long.MAX_VALUE};
        int found = 0;
        for (String name : names(new File(log, "wal"), "")) {
            if (name.compareTo(first) < 0 || found == offsets.length) continue;
            long offset = firstOffset(new File(log, "wal/" + name));
            if (offset >= offsets[0]) offsets[found++] = offset;
        }
        return new LocalLog(offsets[0], offsets[1]);
    }

    private static String[] names(File dir, String end) {
        String[] names = dir.list((d, name) -> name.endsWith(end));
        if (names == null) return new String[0];
        Arrays.sort(names);
        return names;
    }

    /** The offset of the first batch, or -1. A length in the format of varints comes before it. */
    private static long firstOffset(File file) {
        try (var in = new DataInputStream(new FileInputStream(file))) {
            while (in.readByte() < 0) { }
            return in.readLong();
        } catch (IOException e) {
            return -1; // empty, or deleted at this moment
        }
    }
}
