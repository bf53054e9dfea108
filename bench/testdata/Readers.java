import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Readers PROPERTIES TOPIC COUNT has consumers that each read all partitions. A slice is two lines, and the response to each is "done":
 * "rewind" or "continue" starts the consumers, and a number stops them once each has read so many records since the topic's start.
 */
public class Readers {
    static volatile long target;

    /** One thread at a time uses a reader. */
    static class Reader {
        Consumer<byte[], byte[]> consumer;
        long read;

        void rewind() {
            consumer.seekToBeginning(consumer.assignment());
            consumer.assignment().forEach(consumer::position);
            read = 0;
        }

        void run() {
            while (read < target) {
                read += consumer.poll(Duration.ofMillis(20)).count();
            }
        }
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        Properties properties = new Properties();
        properties.load(Files.newBufferedReader(Path.of(args[0])));

        List<Reader> readers = new ArrayList<>();
        for (int i = 0; i < Integer.parseInt(args[2]); i++) {
            Reader reader = new Reader();
            reader.consumer = new KafkaConsumer<>(properties, new ByteArrayDeserializer(), new ByteArrayDeserializer());
            reader.consumer.assign(reader.consumer.partitionsFor(args[1]).stream().map(p -> new TopicPartition(args[1], p.partition())).toList());
            reader.rewind();
            readers.add(reader);
        }

        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            if (in.next().equals("rewind")) {
                readers.forEach(Reader::rewind);
            }
            target = Long.MAX_VALUE;
            List<Thread> threads = readers.stream().map(reader -> Thread.ofPlatform().start(reader::run)).toList();
            System.out.println("done");

            target = in.nextLong();
            for (Thread thread : threads) {
                thread.join();
            }
            System.out.println("done");
        }
    }
}
