import java.io.FileReader;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.GlobalKTable;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.SlidingWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TableJoined;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowBytesStoreSupplier;

/**
 * Uses every kind of internal topic: EveryTopic PROPERTIES. It exits at the first error.
 *
 * <p>It reads shop.orders (order to customer), shop.payments (by order), and shop.customers and shop.regions
 * (by customer). Each result goes to shop.results, with the name of its operator as the key.
 */
public class EveryTopic {
    private static final Duration JOIN_WINDOW = Duration.ofHours(1);
    private static final Duration WINDOW = Duration.ofMillis(100);

    public static void main(String[] args) throws Exception {
        Properties properties = new Properties();
        properties.put("default.key.serde", Serdes.StringSerde.class);
        properties.put("default.value.serde", Serdes.StringSerde.class);
        properties.put("dsl.store.suppliers.class", BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
        properties.put("commit.interval.ms", "500");
        properties.put("repartition.purge.interval.ms", "500");
        properties.load(new FileReader(args[0]));

        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> orders = builder.stream("shop.orders");
        KStream<String, String> payments = builder.stream("shop.payments");
        KTable<String, String> customers = builder.table("shop.customers");
        GlobalKTable<String, String> regions = builder.globalTable("shop.regions");
        joinStreams(orders, payments);
        joinTables(orders, payments, customers, regions);
        aggregate(orders.groupBy((order, customer) -> customer, Grouped.with(Serdes.String(), Serdes.String())));

        KafkaStreams streams = new KafkaStreams(builder.build(), properties);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
    }

    /** The changelogs get generated names, names from the join's, and those of the application's own stores. */
    private static void joinStreams(KStream<String, String> orders, KStream<String, String> payments) {
        JoinWindows windows = JoinWindows.ofTimeDifferenceWithNoGrace(JOIN_WINDOW);
        report("inner", orders.join(payments, EveryTopic::pair, windows));
        report("outer", orders.outerJoin(payments, EveryTopic::pair, windows, StreamJoined.as("settled")));
        report("left", orders.leftJoin(payments, EveryTopic::pair, windows, StreamJoined.with(store("ordered"), store("paid"))));
    }

    private static void joinTables(KStream<String, String> orders, KStream<String, String> payments,
            KTable<String, String> customers, GlobalKTable<String, String> regions) {
        report("stream-table", orders.selectKey((order, customer) -> customer).join(customers, EveryTopic::pair));
        report("global", orders.join(regions, (order, customer) -> customer, EveryTopic::pair));

        KTable<String, String> latest = orders.toTable(Materialized.as("orders"));
        report("table-table", latest.join(payments.toTable(), EveryTopic::pair).toStream());
        report("foreign-key", latest.join(customers, customer -> customer, EveryTopic::pair).toStream());
        report("named-foreign-key", latest.join(customers, customer -> customer, EveryTopic::pair, TableJoined.as("owner")).toStream());
    }

    private static void aggregate(KGroupedStream<String, String> byCustomer) {
        report("count", byCustomer.count().toStream());
        report("sliding", byCustomer.windowedBy(SlidingWindows.ofTimeDifferenceWithNoGrace(WINDOW)).count().toStream());
        report("session", byCustomer.windowedBy(SessionWindows.ofInactivityGapWithNoGrace(WINDOW)).count().toStream());
        report("suppressed", byCustomer.windowedBy(TimeWindows.ofSizeWithNoGrace(WINDOW)).count()
            .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded())).toStream());
    }

    private static WindowBytesStoreSupplier store(String name) {
        Duration size = JOIN_WINDOW.multipliedBy(2);
        return Stores.inMemoryWindowStore(name, size, size, true);
    }

    private static String pair(String left, String right) {
        return left + "+" + right;
    }

    private static <K, V> void report(String operator, KStream<K, V> results) {
        results.map((key, value) -> KeyValue.pair(operator, String.valueOf(value))).to("shop.results");
    }
}
