package dev.stardust.vm.network.overlay.proxy;

import dev.stardust.vm.network.overlay.proxy.ProxyPlan.Table;
import java.io.IOException;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/** Changes the maps of a running proxy entry by entry, and writes them for its next start. Not thread-safe. */
final class ProxyMaps {
    private final ProxyFiles files;
    private final ControlSocket control;
    private final Map<Table, NavigableMap<String, String>> applied = new EnumMap<>(Table.class);

    ProxyMaps(ProxyFiles files) {
        this.files = files;
        control = new ControlSocket(files.control());
    }

    /** Writes the files for a proxy that is about to start. */
    void prepare(ProxyPlan plan) throws IOException {
        applied.clear();
        for (var table : plan.tables().entrySet()) {
            write(table.getKey(), table.getValue());
        }
    }

    void apply(ProxyPlan plan) throws IOException {
        for (var table : plan.tables().entrySet()) {
            NavigableMap<String, String> had = applied.remove(table.getKey()); // A failure leaves it unknown.
            if (!table.getValue().equals(had)) {
                change(files.map(table.getKey()), had == null ? read(table.getKey()) : had, table.getValue());
                write(table.getKey(), table.getValue());
            }
            applied.put(table.getKey(), table.getValue());
        }
    }

    /** Longer prefixes come first and go last, so that a shorter one never gets their requests in between. */
    private void change(Path map, NavigableMap<String, String> had, NavigableMap<String, String> wanted)
            throws IOException {
        for (var entry : wanted.descendingMap().entrySet()) {
            String old = had.get(entry.getKey());
            if (!entry.getValue().equals(old)) {
                control.run(
                        (old == null ? "add" : "set") + " map " + map + " " + entry.getKey() + " " + entry.getValue());
            }
        }
        for (String key : had.keySet()) {
            if (!wanted.containsKey(key)) {
                control.run("del map " + map + " " + key);
            }
        }
    }

    private NavigableMap<String, String> read(Table table) throws IOException {
        NavigableMap<String, String> entries = new TreeMap<>();
        for (String line : control.ask("show map " + files.map(table)).lines().toList()) {
            String[] fields = line.split(" ", -1);
            if (fields.length != 3 || !fields[0].startsWith("0x")) {
                throw new ControlSocket.RefusedException(line);
            }
            entries.put(fields[1], fields[2]);
        }
        return entries;
    }

    private void write(Table table, Map<String, String> entries) throws IOException {
        StringBuilder text = new StringBuilder();
        entries.forEach((key, value) -> text.append(key + " " + value + "\n"));
        ProxyFiles.write(files.map(table), text.toString());
    }
}
