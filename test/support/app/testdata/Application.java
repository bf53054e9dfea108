import java.io.BufferedReader;
import java.io.FileReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Executors;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The application of package app. Arguments: settings, topic, transaction topic, group, transactional id. */
public class Application {
    static final int PARTITIONS = 3;

    public static void main(String[] args) throws IOException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> System.out.println("failed " + error));
        var consumerSettings = settings(args[0], Map.of("group.id", args[3], "auto.offset.reset", "earliest"));
        new Thread(() -> consume(consumerSettings, args[1])).start();

        var text = new StringSerializer();
        var producer = new KafkaProducer<>(settings(args[0], Map.of()), text, text);
        var transactor = new KafkaProducer<>(settings(args[0], Map.of("transactional.id", args[4])), text, text);
        transactor.initTransactions();
        var transactions = Executors.newSingleThreadExecutor();
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
            var number = line.split(" ")[1];
            if (line.startsWith("transact")) {
                transactions.execute(() -> transact(transactor, args[2], number));
                return;
            }
            producer.send(new ProducerRecord<>(args[1], number, number), (metadata, error) -> {
                if (error != null) {
                    System.out.println("failed " + error);
                }
            });
        });
    }

    static Properties settings(String directory, Map<String, String> more) throws IOException {
        var settings = new Properties();
        try (var file = new FileReader(directory + "/java.properties")) {
            settings.load(file);
        }
        settings.putAll(more);
        return settings;
    }

    static void consume(Properties settings, String topic) {
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println("received " + record.value());
            }
        }
    }

    static void transact(KafkaProducer<String, String> transactor, String topic, String number) {
        transactor.beginTransaction();
        for (int partition = 0; partition < PARTITIONS; partition++) {
            transactor.send(new ProducerRecord<>(topic, partition, number, number));
        }
        transactor.commitTransaction();
        System.out.println("committed " + number);
    }
}
