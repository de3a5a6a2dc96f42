package dev.stardust.vm.spec;

import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The switches of a VM's {@code fastBoot} field. Each maps to kernel command line options for Linux or the guest agent.
 */
public enum FastBoot {
    CACHED_BOOT_STATE("cachedBootState", true, "stardust.cold"),
    LAZY_INIT("lazyInit", false, "stardust.lazy"),
    SKIP_NONESSENTIAL("skipNonessential", false, "cryptomgr.notests no_timer_check audit=0 nowatchdog noreplace-smp"),
    PARALLEL("parallel", false, "stardust.parallel"),
    DELAYED_PROBE("delayedProbe", false, "stardust.delayed");

    private static final String FIELD = "fastBoot";

    private final String field;
    private final boolean usual;
    private final String otherwise;

    FastBoot(String field, boolean usual, String otherwise) {
        this.field = field;
        this.usual = usual;
        this.otherwise = otherwise;
    }

    /** Returns the switch's name in a deployment file. */
    public String field() {
        return field;
    }

    /** Whether the switch is on in that boot configuration. */
    public boolean isOn(Boot boot) {
        return usual != (" " + boot.args() + " ").contains(" " + otherwise + " ");
    }

    /**
     * Returns the kernel options for the switches that differ from their defaults. Errors are recorded in the reader.
     */
    static String read(FieldReader vm) {
        YamlNode node = vm.map(FIELD);
        if (node == null) {
            return "";
        }
        if (vm.has("kernel") || vm.has("base") || vm.has("cd") || !(vm.has("image") || vm.has("disks"))) {
            vm.error(
                    FIELD,
                    "applies only to Linux booted from an image: set 'image', and remove 'kernel', 'base' and 'cd'");
        }
        FieldReader in = new FieldReader(vm.errors(), vm.path(FIELD), node);
        String words = Stream.of(values())
                .filter(each -> in.flag(each.field, each.usual) != each.usual)
                .map(each -> each.otherwise)
                .collect(Collectors.joining(" "));
        in.finish();
        return words;
    }
}
