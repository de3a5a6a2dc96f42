package dev.stardust.chaos.bench.vmm;

import dev.stardust.chaos.ToolException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The Linux boot measurements that the lab machine reported.
 *
 * @param byName the boots of each VMM, in order
 */
record Boots(Map<String, List<Boot>> byName) {
    private static final Pattern BOOT = Pattern.compile("(?:^|, )(\\S+) up_us=(\\d{1,12}) exits=(\\d{1,9})(?=,|$)");

    /**
     * The measurements of one boot.
     *
     * @param upUs from the first KVM_RUN until the init process ran
     * @param exits the number of VM exits to user space in that time
     */
    record Boot(double upUs, double exits) {}

    /** Parses {@code NAME up_us=N exits=N, ...} and ignores other comma-separated items. */
    static Boots parse(String notes) {
        Map<String, List<Boot>> byName = new LinkedHashMap<>();
        Matcher m = BOOT.matcher(notes);
        while (m.find()) {
            byName.computeIfAbsent(m.group(1), name -> new ArrayList<>())
                    .add(new Boot(Double.parseDouble(m.group(2)), Double.parseDouble(m.group(3))));
        }
        return new Boots(byName);
    }

    /** The boots of one VMM. Fails if there are fewer than two, because the first is a warm-up. */
    List<Boot> of(String name) {
        List<Boot> boots = byName.getOrDefault(name, List.of());
        if (boots.size() < 2) {
            throw new ToolException(
                    ToolException.INTERNAL,
                    "the lab machine reported " + boots.size() + " boots by " + name + ", but at least 2 are needed");
        }
        return boots;
    }
}
