package dev.stardust.vm.spec;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/**
 * How the cluster looks after a VM. No part of what the VM is made of.
 *
 * @param tries how many failures in a row are made good; 0 for any number
 * @param stays whether rebalancing leaves it where it is
 * @param priority higher ones get room first when a host dies
 * @param require labels that its host must have
 * @param prefer labels that its host should have
 * @param with a VM whose host it should be on, or null
 * @param apart whether no other VM of its group may be on its host
 */
public record Rules(
        Restart restart,
        int tries,
        Origin from,
        boolean stays,
        int priority,
        Map<String, String> require,
        Map<String, String> prefer,
        String with,
        boolean apart) {
    /** Of a VM whose file says nothing. */
    public static final Rules NONE =
            new Rules(Restart.NEVER, 0, Origin.IMAGE, false, 0, Map.of(), Map.of(), null, false);

    /** Name or text of a host's label. */
    public static final Pattern LABEL = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._/-]{0,62}");

    public static final int MOST_LABELS = 32;
    public static final String LABEL_RULE =
            "a label's name and text are 1 to 63 of letters, digits, '.', '_', '/' and '-'";

    private static final Pattern RESTART =
            Pattern.compile("never|no|always|unless-stopped|on-failure(:[1-9][0-9]{0,3})?");
    private static final Pattern FROM = Pattern.compile("image|snapshot|host");
    private static final int HIGHEST_PRIORITY = 1_000;

    /** When a VM that has ended starts again. */
    public enum Restart {
        NEVER,
        ON_FAILURE,
        UNLESS_STOPPED,
        /** Also one that was stopped, once its host has booted anew. */
        ALWAYS
    }

    /** What a VM begins with on another host when its own has died. */
    public enum Origin {
        IMAGE,
        SNAPSHOT,
        /** It waits for its host. */
        HOST
    }

    public Rules {
        require = new TreeMap<>(require);
        prefer = new TreeMap<>(prefer);
    }

    /** Those of a VM; what is wrong is noted in the reader. */
    static Rules read(FieldReader vm) {
        List<String> restart =
                List.of(vm.text("restart", "never", RESTART, "never, always, unless-stopped or on-failure[:N]")
                        .split(":", -1));
        Restart when = restart.get(0).equals("no") ? Restart.NEVER : Restart.valueOf(constant(restart.get(0)));
        Origin from = Origin.valueOf(constant(vm.text("restartFrom", "image", FROM, "image, snapshot or host")));
        if (vm.has("restartFrom") && when == Restart.NEVER) {
            vm.error("restartFrom", "it is for a VM that is restarted: add 'restart: always' or the like");
        }
        if (from == Origin.SNAPSHOT && !vm.has("snapshots")) {
            vm.error("restartFrom", "it takes a schedule: add 'snapshots: {every: 10m}' or the like");
        }
        boolean stays = !vm.flag("rebalance", true);
        int priority = vm.wholeNumber("priority", 0, 0, HIGHEST_PRIORITY);
        Node node = vm.map("placement");
        FieldReader place = new FieldReader(
                vm.errors(), vm.path("placement"), node == null ? new Node.MapNode(null, List.of()) : node);
        Rules rules = new Rules(
                when,
                restart.size() == 1 ? 0 : Integer.parseInt(restart.get(1)),
                from,
                stays,
                priority,
                place.texts("require", MOST_LABELS, LABEL, LABEL, LABEL_RULE),
                place.texts("prefer", MOST_LABELS, LABEL, LABEL, LABEL_RULE),
                place.text("with", null, VmFields.NAME, "a VM's name"),
                place.flag("apart", false));
        place.finish();
        return rules;
    }

    private static String constant(String word) {
        return word.toUpperCase(Locale.ROOT).replace('-', '_');
    }

    /** The policy as files have it. */
    public String restartWords() {
        return restart.name().toLowerCase(Locale.ROOT).replace('_', '-') + (tries == 0 ? "" : ":" + tries);
    }
}
