package dev.stardust.vm.spec;

import dev.stardust.hypervisor.platform.SerialLog;

/**
 * What happens to a VM's output.
 *
 * @param sizeMib the size at which the log loses its older half
 * @param journal whether each line also goes to the host's journal
 */
public record LogSettings(int sizeMib, boolean journal) {
    public static final LogSettings DEFAULT = new LogSettings(SerialLog.LIMIT >> 20, false);
    public static final int MOST_MIB = SerialLog.MAX_LIMIT >> 20;

    /** Reads the field {@code log}. Returns null for the defaults. Errors are recorded in the reader. */
    static LogSettings read(FieldReader vm) {
        YamlNode node = vm.map("log");
        if (node == null) {
            return null;
        }
        FieldReader log = new FieldReader(vm.errors(), vm.path("log"), node);
        LogSettings settings = new LogSettings(
                log.sizeMib("size", DEFAULT.sizeMib, 1, MOST_MIB, "a size like 16MiB"), log.flag("journal", false));
        log.finish();
        return settings.equals(DEFAULT) ? null : settings;
    }
}
