import java.io.FileReader;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs a consumer for each file of settings, and prints what they read until it is killed.
 *
 * Arguments: REGEX FILE...
 */
public class RegexReaders {
    public static void main(String[] args) throws Exception {
        for (int i = 1; i < args.length; i++) {
            var settings = new Properties();
            settings.load(new FileReader(args[i]));
            var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
            new Thread(() -> read(consumer, settings.getProperty("group.id"), args[0])).start();
        }
    }

    static void read(KafkaConsumer<String, String> consumer, String group, String regex) {
        consumer.subscribe(new SubscriptionPattern(regex));
        while (true) {
            try {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(group + " read " + record.topic() + "-" + record.partition());
                }
            } catch (KafkaException e) {
                System.out.println(group + " failed: " + e);
            }
        }
    }
}
