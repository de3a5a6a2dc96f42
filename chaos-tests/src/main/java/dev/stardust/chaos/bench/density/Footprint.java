package dev.stardust.chaos.bench.density;

import dev.stardust.chaos.bench.vmm.MemoryUse;
import dev.stardust.chaos.bench.vmm.Smaps;
import dev.stardust.chaos.report.ReportTable;
import java.io.IOException;
import java.util.List;
import java.util.Locale;

/**
 * A reading of host memory from {@code /proc}, independent of the node's own measurements.
 *
 * @param pssKib the proportional set size of some processes, without translated code
 * @param availableKib the host's available memory, with translated code counted as available
 * @param translatedKib the code that QEMU's emulator has translated
 */
public record Footprint(long pssKib, long availableKib, long translatedKib) {
    public static Footprint of(List<ProcessHandle> processes) throws IOException {
        long pss = 0;
        long translated = 0;
        for (ProcessHandle process : processes) {
            boolean qemu = process.info().command().orElse("").contains("qemu-system");
            Smaps memory = Smaps.of(
                    process.pid(),
                    mapping -> qemu && mapping.executable() && mapping.name().isEmpty());
            pss += memory.pssKib();
            translated += memory.selectedKib();
        }
        return new Footprint(pss - translated, MemoryUse.availableNowKib() + translated, translated);
    }

    double pssMibEach(Footprint before, int vms) {
        return (pssKib - before.pssKib) / 1024.0 / vms;
    }

    double hostMibEach(Footprint before, int vms) {
        return (before.availableKib - availableKib) / 1024.0 / vms;
    }

    public static ReportTable table() {
        return new ReportTable(
                "MiB per VM", "VMs", "processes (PSS)", "drop in available memory", "translated code, not counted");
    }

    /** Returns a row of {@link #table}. */
    public String[] row(String label, Footprint before, int vms) {
        return new String[] {
            label,
            Integer.toString(vms),
            mib(pssMibEach(before, vms)),
            mib(hostMibEach(before, vms)),
            mib(translatedKib / 1024.0 / vms)
        };
    }

    static String mib(double value) {
        return String.format(Locale.ROOT, "%.1f", value);
    }
}
