import java.io.IOException;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Sends numbers to java-idempotent and java-plain until standard input has a line, and prints how many.
 * The argument is the bootstrap address.
 */
public class Numbers {
    public static void main(String[] args) throws IOException, InterruptedException {
        var text = new StringSerializer();
        var producers = Map.of(
            "java-idempotent", new KafkaProducer<>(Map.of("bootstrap.servers", args[0]), text, text),
            "java-plain", new KafkaProducer<>(Map.of("bootstrap.servers", args[0], "enable.idempotence", "false"), text, text));

        int count = 0;
        for (; System.in.available() == 0; count++) {
            var number = Integer.toString(count);
            producers.forEach((topic, producer) -> producer.send(new ProducerRecord<>(topic, number, number), (metadata, error) -> {
                if (error != null) {
                    System.out.println("failed to send " + number + " to " + topic + ": " + error);
                }
            }));
            Thread.sleep(4);
        }

        producers.values().forEach(KafkaProducer::close);
        System.out.println("sent " + count + " numbers");
    }
}
