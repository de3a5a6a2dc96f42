package dev.stardust.ops.setup.launch;

import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;

/** The file in which a node records the address of its API, so that commands on its machine find it. */
public final class NodeAddressFile {
    public static final String DEFAULT = "127.0.0.1:7700";
    private static final String NAME = "address";

    private NodeAddressFile() {}

    public static void write(Path data, String address) throws IOException {
        if (!read(data).equals(address)) {
            replace(data, address);
        }
    }

    /** Writes the file even for the default address. */
    public static void replace(Path directory, String address) throws IOException {
        AtomicWrite.to(directory.resolve(NAME)).durable().write(address + "\n");
    }

    /** Returns the HOST:PORT on which the node last listened, or {@link #DEFAULT} if that is unknown. */
    public static String read(Path data) {
        return find(data).orElse(DEFAULT);
    }

    /** Returns empty if the directory has no valid file. */
    public static Optional<String> find(Path directory) {
        try {
            String address = Files.readString(directory.resolve(NAME)).strip();
            return address.matches("[\\w.:\\[\\]-]+:[0-9]{1,5}") ? Optional.of(address) : Optional.empty();
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Returns the settings that select a HOST:PORT, named as in {@code node.yaml}. */
    public static Map<String, String> options(String address) {
        int colon = address.lastIndexOf(':');
        return Map.of("bind", address.substring(0, colon), "port-base", address.substring(colon + 1));
    }
}
