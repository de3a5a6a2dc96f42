package dev.stardust.vm.spec;

import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The field {@code fastBoot} of a VM: each switch is words for its Linux, or for the agent in that. */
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

    /** What a deployment file calls it. */
    public String field() {
        return field;
    }

    /** Whether it is on for a VM that starts so. */
    public boolean isOn(Boot boot) {
        return usual != (" " + boot.args() + " ").contains(" " + otherwise + " ");
    }

    /** The words of the switches that are not as usual; what is wrong is noted in the reader. */
    static String read(FieldReader vm) {
        Node node = vm.map(FIELD);
        if (node == null) {
            return "";
        }
        if (vm.has("kernel") || vm.has("base") || vm.has("cd") || !(vm.has("image") || vm.has("disks"))) {
            vm.error(FIELD, "it is for the Linux of an image: name an image, and no kernel, base or cd");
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
