package dev.stardust.vm.spec;

import dev.stardust.vm.spec.YamlNode.Entry;
import dev.stardust.vm.spec.YamlNode.Kind;
import dev.stardust.vm.spec.YamlNode.ListNode;
import dev.stardust.vm.spec.YamlNode.MapNode;
import dev.stardust.vm.spec.YamlNode.Position;
import dev.stardust.vm.spec.YamlNode.Scalar;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.yaml.snakeyaml.LoaderOptions;
import org.yaml.snakeyaml.error.Mark;
import org.yaml.snakeyaml.error.MarkedYAMLException;
import org.yaml.snakeyaml.error.YAMLException;
import org.yaml.snakeyaml.events.AliasEvent;
import org.yaml.snakeyaml.events.CollectionStartEvent;
import org.yaml.snakeyaml.events.Event;
import org.yaml.snakeyaml.events.NodeEvent;
import org.yaml.snakeyaml.events.ScalarEvent;
import org.yaml.snakeyaml.nodes.NodeId;
import org.yaml.snakeyaml.nodes.Tag;
import org.yaml.snakeyaml.parser.Parser;
import org.yaml.snakeyaml.parser.ParserImpl;
import org.yaml.snakeyaml.reader.StreamReader;
import org.yaml.snakeyaml.resolver.Resolver;

/** Parses one YAML document into a {@link YamlNode} tree, in which aliases and merge keys are expanded. */
final class YamlTree {
    /** The most that aliases may add to a document. A value counts as its characters plus {@link #VALUE_SIZE}. */
    static final int MAX_EXPANSION = 8 << 20;

    private static final int VALUE_SIZE = 16;
    private static final Resolver RESOLVER = new Resolver();

    /** A value with its expanded size, and the number of levels below it. */
    private record Sized(YamlNode node, long size, int height) {}

    private final String file;
    private final boolean compose;
    private final Parser parser;
    private final Map<String, Sized> anchors = new HashMap<>();
    private long expansion;

    private YamlTree(String file, String text, boolean compose) {
        this.file = file;
        this.compose = compose;
        parser = new ParserImpl(new StreamReader(text), new LoaderOptions());
    }

    /** @param compose whether tags are accepted, and a missing value is null instead of an empty string */
    static YamlNode parse(String file, String text, boolean compose) {
        try {
            return new YamlTree(file, text, compose).document();
        } catch (MarkedYAMLException e) {
            // The exception's own message quotes the line, which may hold a password.
            throw error(
                    position(file, e.getProblemMark()),
                    (e.getContext() == null ? "" : e.getContext() + ": ") + e.getProblem());
        } catch (YAMLException e) {
            throw error(position(file, null), String.valueOf(e.getMessage()));
        }
    }

    private YamlNode document() {
        parser.getEvent();
        if (parser.getEvent().is(Event.ID.StreamEnd)) {
            throw error(position(file, null), "the document is empty");
        }
        YamlNode node = value(0).node();
        parser.getEvent();
        if (!parser.getEvent().is(Event.ID.StreamEnd)) {
            throw error(
                    position(file, parser.getEvent().getStartMark()),
                    "found a second document, but the file can contain only one");
        }
        return node;
    }

    private Sized value(int depth) {
        NodeEvent event = (NodeEvent) parser.getEvent();
        Position at = position(file, event.getStartMark());
        if (event instanceof AliasEvent) {
            return alias(event.getAnchor(), at, depth);
        }
        requireDepth(depth, at);
        Sized value = event instanceof ScalarEvent scalar
                ? new Sized(scalar(scalar, at), VALUE_SIZE + scalar.getValue().length(), 0)
                : collection(event.is(Event.ID.MappingStart), at, depth);
        String tag = event instanceof ScalarEvent scalar ? scalar.getTag() : ((CollectionStartEvent) event).getTag();
        if (tag != null && !tag.equals("!")) {
            if (!compose) {
                throw error(at, "tags (!) are not supported");
            }
            value = new Sized(new YamlNode.Tagged(at, tag, value.node()), value.size(), value.height());
        }
        if (event.getAnchor() != null) {
            anchors.put(event.getAnchor(), value);
        }
        return value;
    }

    private Sized alias(String name, Position at, int depth) {
        Sized value = anchors.get(name);
        if (value == null) {
            throw error(
                    at,
                    "the alias has no anchor: define the value with &NAME before *NAME uses it, or quote a text that starts with *");
        }
        requireDepth(depth + value.height(), at);
        expansion += value.size();
        if (expansion > MAX_EXPANSION) {
            throw error(
                    at,
                    "the aliases expand to more than " + (MAX_EXPANSION >> 20)
                            + " MiB: use fewer aliases, or nest them less");
        }
        return value;
    }

    private static void requireDepth(int depth, Position at) {
        if (depth > DocumentParser.MAX_DEPTH) {
            throw error(at, "the nesting depth exceeds " + DocumentParser.MAX_DEPTH + " levels");
        }
    }

    private Scalar scalar(ScalarEvent event, Position at) {
        String text = event.getValue();
        boolean typed = event.isPlain() && event.getTag() == null && (compose || !text.isEmpty());
        Tag tag = typed ? RESOLVER.resolve(NodeId.scalar, text, true) : Tag.STR;
        if (tag.equals(Tag.NULL)) {
            return new Scalar(at, Kind.NULL, "null");
        }
        return new Scalar(
                at,
                tag.equals(Tag.BOOL)
                        ? Kind.BOOLEAN
                        : tag.equals(Tag.INT) ? Kind.WHOLE_NUMBER : tag.equals(Tag.FLOAT) ? Kind.NUMBER : Kind.TEXT,
                text);
    }

    private Sized collection(boolean map, Position at, int depth) {
        List<YamlNode> items = new ArrayList<>();
        long size = VALUE_SIZE;
        int height = 0;
        while (!parser.checkEvent(map ? Event.ID.MappingEnd : Event.ID.SequenceEnd)) {
            Sized item = value(depth + 1);
            items.add(item.node());
            size += item.size();
            height = Math.max(height, item.height() + 1);
        }
        parser.getEvent();
        return new Sized(map ? new MapNode(at, entries(items)) : new ListNode(at, items), size, height);
    }

    /** A map's own keys take precedence over merged ones, and earlier merged maps over later ones. */
    private static List<Entry> entries(List<YamlNode> keysAndValues) {
        List<Entry> own = new ArrayList<>();
        List<Entry> merged = new ArrayList<>();
        for (int i = 0; i < keysAndValues.size(); i += 2) {
            if (!(keysAndValues.get(i) instanceof Scalar key)) {
                throw error(keysAndValues.get(i).at(), "a key must be a string. Quote a value that starts with {{");
            }
            YamlNode value = keysAndValues.get(i + 1);
            if (!key.text().equals("<<")) {
                own.add(new Entry(key.text(), key.at(), value));
                continue;
            }
            for (YamlNode source : value instanceof ListNode list ? list.items() : List.of(value)) {
                if (!(source instanceof MapNode map)) {
                    throw error(key.at(), "the merge key << needs a map or a list of maps");
                }
                merged.addAll(map.entries());
            }
        }
        Set<String> keys = new HashSet<>();
        own.forEach(entry -> keys.add(entry.key()));
        merged.stream().filter(entry -> keys.add(entry.key())).forEach(own::add);
        return own;
    }

    private static Position position(String file, Mark mark) {
        return mark == null ? new Position(file, 0, 0) : new Position(file, mark.getLine() + 1, mark.getColumn() + 1);
    }

    private static SpecException error(Position at, String message) {
        return new SpecException(List.of(at.error("", message)));
    }
}
