package dev.stardust.vm.network.overlay;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** The wanted content of the router's nftables table. It writes the script that changes one content into another. */
final class NftTable {
    static final String TABLE = "stardust";
    static final String NAME = "ip " + TABLE;

    /** An object of the table. The kind is a keyword of nft: chain, set, map or counter. */
    record Key(String kind, String name) {}

    /** @param items a chain's rules, or the elements of a set or a map; null if another process fills the set */
    private record Content(String declaration, Collection<String> items) {}

    private final Map<Key, Content> objects = new LinkedHashMap<>();

    /** Returns a table that has these objects, with unknown content. */
    static NftTable withUnknownContent(Collection<Key> keys) {
        NftTable table = new NftTable();
        keys.forEach(key -> table.objects.put(key, null));
        return table;
    }

    /** @param hook the declaration of a base chain, or empty */
    void chain(String name, String hook, List<String> rules) {
        objects.put(new Key("chain", name), new Content(hook, rules));
    }

    /** Returns the elements of a set or a map, which it declares first if necessary. */
    Collection<String> elements(String kind, String name, String type) {
        return objects.computeIfAbsent(new Key(kind, name), key -> new Content("type " + type + ";", new HashSet<>()))
                .items();
    }

    /** Declares a counter, or a set whose elements another process adds. A change never resets it. */
    void declare(String kind, String name, String declaration) {
        objects.put(new Key(kind, name), new Content(declaration, null));
    }

    /** Returns the script that turns {@code old} into this table in one transaction; empty if they are equal. */
    String changeFrom(NftTable old) {
        List<String> declarations = new ArrayList<>();
        List<String> removals = new ArrayList<>();
        List<String> additions = new ArrayList<>();
        objects.forEach((key, wanted) -> {
            Content had = old.objects.get(key);
            if (!old.objects.containsKey(key)) {
                String body = wanted.declaration().isEmpty() ? "" : " { " + wanted.declaration() + " }";
                declarations.add(command("add", key) + body);
            }
            if (wanted.items() == null || wanted.equals(had)) {
                return;
            }
            boolean chain = key.kind().equals("chain");
            if (old.objects.containsKey(key) && (chain || had == null)) {
                removals.add(command("flush", key));
            }
            if (chain) {
                wanted.items().forEach(rule -> additions.add("add rule " + NAME + " " + key.name() + " " + rule));
            } else {
                Collection<String> before = had == null ? Set.of() : had.items();
                changeElements(removals, "delete", key, before, wanted.items());
                changeElements(additions, "add", key, wanted.items(), before);
            }
        });
        List<Key> gone = old.objects.keySet().stream()
                .filter(key -> !objects.containsKey(key))
                .toList();
        // An object can be deleted only when no rule refers to it.
        gone.stream().filter(key -> key.kind().equals("chain")).forEach(key -> removals.add(command("flush", key)));
        gone.forEach(key -> additions.add(command("delete", key)));
        declarations.addAll(removals);
        declarations.addAll(additions);
        return declarations.isEmpty() ? "" : "add table " + NAME + "\n" + String.join("\n", declarations) + "\n";
    }

    private static void changeElements(
            List<String> script, String verb, Key key, Collection<String> elements, Collection<String> except) {
        List<String> changed = elements.stream()
                .filter(item -> !except.contains(item))
                .sorted()
                .toList();
        if (!changed.isEmpty()) {
            script.add(verb + " element " + NAME + " " + key.name() + " { " + String.join(", ", changed) + " }");
        }
    }

    private static String command(String verb, Key key) {
        return verb + " " + key.kind() + " " + NAME + " " + key.name();
    }
}
