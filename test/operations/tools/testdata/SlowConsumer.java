import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Takes 20 ms for each record of a topic, in a group of the same name. Hangs when standard input ends. */
public class SlowConsumer {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", args[0],
            "group.id", args[1],
            "auto.offset.reset", "earliest",
            "auto.commit.interval.ms", 200,
            "max.poll.records", 10);
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(args[1]));
        var input = new Thread(() -> new Scanner(System.in).hasNext());
        input.start();
        consumer.poll(Duration.ofMinutes(3));
        System.out.println("working");
        while (input.isAlive()) {
            Thread.sleep(20L * consumer.poll(Duration.ofSeconds(1)).count());
        }
        Thread.currentThread().join();
    }
}
