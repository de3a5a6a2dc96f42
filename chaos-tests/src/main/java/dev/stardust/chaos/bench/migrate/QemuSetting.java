package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.bench.QemuPeer;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** The ways in which QEMU can send memory. The setting that is usually the fastest comes first. */
enum QemuSetting {
    MULTIFD_ZSTD("multifd with zstd", List.of("multifd"), Map.of("multifd-compression", "zstd")),
    PLAIN("plain", List.of(), Map.of()),
    XBZRLE("XBZRLE", List.of("xbzrle"), Map.of("xbzrle-cache-size", 512 << 20));

    private static final long UNLIMITED_BYTES_PER_SECOND = 10_000_000_000L;

    private final String label;

    @SuppressWarnings("ImmutableEnumChecker") // List.of is immutable.
    private final List<String> capabilities;

    @SuppressWarnings("ImmutableEnumChecker") // Map.of is immutable.
    private final Map<String, Object> parameters;

    QemuSetting(String label, List<String> capabilities, Map<String, Object> parameters) {
        this.label = label;
        this.capabilities = capabilities;
        this.parameters = parameters;
    }

    String label() {
        return "QEMU, " + label;
    }

    /** Configures the source or the target, and clears the capabilities of other settings. */
    void apply(QemuPeer qemu, int downtimeMs) throws IOException {
        Map<String, Boolean> states = new TreeMap<>();
        for (QemuSetting setting : values()) {
            setting.capabilities.forEach(name -> states.put(name, setting == this));
        }
        List.of("events", "auto-converge", "pause-before-switchover").forEach(name -> states.put(name, true));
        qemu.execute(
                "migrate-set-capabilities",
                Map.of(
                        "capabilities",
                        states.entrySet().stream()
                                .map(state -> Map.of("capability", state.getKey(), "state", state.getValue()))
                                .toList()));
        Map<String, Object> all = new HashMap<>(parameters);
        all.put("max-bandwidth", UNLIMITED_BYTES_PER_SECOND);
        all.put("downtime-limit", downtimeMs);
        qemu.execute("migrate-set-parameters", all);
    }
}
