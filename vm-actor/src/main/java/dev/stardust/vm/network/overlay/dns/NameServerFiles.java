package dev.stardust.vm.network.overlay.dns;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.vm.state.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

/** The files through which a node and its name server communicate. Each is replaced atomically, and none outlasts a reboot. */
public record NameServerFiles(Path directory) {
    private record Refused(Map<String, Long> byAddress) {}

    /** The name server writes this file once it answers. */
    public Path pid() {
        return directory.resolve("name-server.pid");
    }

    public Path log() {
        return directory.resolve("name-server.log");
    }

    Path zone() {
        return directory.resolve("zone.json");
    }

    private Path refused() {
        return directory.resolve("refused.json");
    }

    public void writeZone(Zone zone) throws IOException {
        replace(zone(), Json.write(zone));
    }

    Zone readZone() throws IOException {
        return Json.read(Files.readString(zone()), Zone.class);
    }

    void writeRefused(Map<String, Long> byAddress) throws IOException {
        replace(refused(), Json.write(new Refused(byAddress)));
    }

    /** Returns the number of queries that egress rules have refused, by the VM's address. */
    public Map<String, Long> readRefused() {
        try {
            return Json.read(Files.readString(refused()), Refused.class).byAddress();
        } catch (IOException noneYet) {
            return Map.of();
        }
    }

    /** Only root may read the file, because the zone lists the VMs of all networks. */
    void replace(Path file, String text) throws IOException {
        AtomicWrite.to(file).viaPrivateFile("new", ".tmp").write(text);
    }
}
