package dev.stardust.vm.spec.network;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Reads the host's name servers. */
public final class ResolvConf {
    private ResolvConf() {}

    /** Returns the host's resolv.conf, which tests replace. */
    public static Path path() {
        return Path.of(System.getProperty("stardust.resolv.conf", "/etc/resolv.conf"));
    }

    /** Returns the addresses as they are written, or none if the file does not exist. */
    public static List<String> nameServers(Path file) throws IOException {
        return !Files.exists(file)
                ? List.of()
                : Files.readAllLines(file, StandardCharsets.ISO_8859_1).stream()
                        .map(line -> line.strip().split("[\\s#;%]+", -1))
                        .filter(words -> words.length > 1 && words[0].equals("nameserver"))
                        .map(words -> words[1])
                        .toList();
    }
}
