package dev.stardust.vm.spec;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** Parses the {@code persistentMemory} and {@code secureBoot} fields of a VM. */
final class PersistentMemoryFields {
    private static final String FIELD = "persistentMemory";
    private static final Pattern DURABILITY = Pattern.compile("local|replicated");
    private static final String INTERVAL_RULE = "an interval from 1s to 24h, like 30s or 5m";

    /** Linux keeps 64 bytes of RAM for each page of 4096 bytes. */
    private static final int PAGE_STRUCTURE_DIVISOR = 64;

    /** The RAM that Linux needs in addition to those page structures. */
    private static final int BOOT_MIB = 96;

    private PersistentMemoryFields() {}

    /** Returns null if the VM has no persistent memory. Errors are recorded in the reader. */
    static PersistentMemory read(FieldReader vm, int memoryMib, boolean balloon) {
        YamlNode node = vm.map(FIELD);
        boolean secureBoot = vm.flag("secureBoot", false);
        if (node == null) {
            if (secureBoot) {
                vm.error(
                        "secureBoot",
                        "Secure Boot protects persistent memory, and the VM has none: add persistent memory, or turn Secure Boot off");
            }
            return null;
        }
        if (vm.has("base")) {
            vm.error(
                    FIELD,
                    "a VM that starts from a base, snapshot or bundle keeps the memory that it was saved with: omit this setting, or start from an image");
            return null;
        }
        FieldReader in = new FieldReader(vm.errors(), vm.path(FIELD), asMap(node));
        if (!in.has("size")) {
            in.error("size", "missing required field: expected a memory size like 64MiB");
        }
        int size = in.memoryMib("size", 1, 1, PersistentMemory.MAX_MIB);
        int max = in.sizeMib("max", size, size, PersistentMemory.MAX_MIB, "a max of at least the size");
        int reserve = in.sizeMib("reserve", max - size, 0, max - size, "a reserve of at most max minus size");
        boolean replicated = in.text("durability", "local", DURABILITY, "the durability local or replicated")
                .equals("replicated");
        int saveEveryS = saveEveryS(in);
        in.finish();
        if (size + reserve < max && !balloon) {
            in.error(
                    "reserve",
                    "size and reserve add up to " + (size + reserve) + "MiB, so the regions can reach the max of " + max
                            + "MiB only with memory from the balloon: add the balloon device, or omit 'reserve'");
        }
        int neededMib = neededMib(max);
        if (memoryMib < neededMib) {
            vm.error(
                    "memory",
                    memoryMib + "MiB is too little to boot Linux and manage up to " + max
                            + "MiB of persistent memory: set at least " + neededMib + "MiB");
        }
        return new PersistentMemory(size, max, reserve, replicated, saveEveryS, secureBoot, null);
    }

    /** Returns the RAM that Linux needs to boot with that much persistent memory. */
    static int neededMib(int maxMib) {
        return BOOT_MIB + maxMib / PAGE_STRUCTURE_DIVISOR;
    }

    private static int saveEveryS(FieldReader in) {
        return GcPolicy.seconds(in, "saveEvery", 1, PersistentMemory.MAX_SAVE_INTERVAL_S, INTERVAL_RULE)
                .orElse(30);
    }

    /** Expands the short form {@code SIZE,KEY=VALUE,...}. */
    private static YamlNode asMap(YamlNode node) {
        if (!(node instanceof YamlNode.Scalar scalar)) {
            return node;
        }
        List<YamlNode.Entry> entries = new ArrayList<>();
        for (String part : scalar.text().split(",", -1)) {
            String[] pair = (entries.isEmpty() && !part.contains("=") ? "size=" + part : part).split("=", 2);
            String value = pair.length == 1 ? "" : pair[1].strip();
            entries.add(new YamlNode.Entry(
                    pair[0].strip(), node.at(), new YamlNode.Scalar(node.at(), YamlNode.Kind.TEXT, value)));
        }
        return new YamlNode.MapNode(node.at(), entries);
    }
}
