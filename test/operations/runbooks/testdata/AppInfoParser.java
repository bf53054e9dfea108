package org.apache.kafka.common.utils;

/** Kafka 4.4 has moved this class, from which the file connectors of 3.9.1 take their version. */
public class AppInfoParser {
    public static String getVersion() {
        return "3.9.1";
    }
}
