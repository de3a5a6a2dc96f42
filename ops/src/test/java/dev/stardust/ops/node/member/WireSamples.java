package dev.stardust.ops.node.member;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.StableCborSerializer;
import dev.stardust.cluster.protocol.WireTypes;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.actor.setup.ActorSystemSetup;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.serialization.Serialization;
import org.apache.pekko.serialization.SerializationExtension;

/** Generates a serialized sample of every message type that nodes exchange, filled in from its record components. */
final class WireSamples {
    /** Sample values for fields that reject arbitrary strings. */
    private static final Map<String, String> TEXTS = Map.of("endpoint", "127.0.0.1:7703");

    private static final Map<String, Integer> NUMBERS = Map.of("mtuBytes", 1408);

    private final ActorSystem system;

    WireSamples(ActorSystem system) {
        this.system = system;
    }

    /** Returns an actor system without networking that can serialize these types. */
    static ActorSystem system(WireTypes types) {
        Config config = ConfigFactory.parseString(
                        """
                        pekko { loggers = [], stdout-loglevel = OFF }
                        pekko.actor.serializers.stardust = "%s"
                        pekko.actor.serialization-bindings."%s" = stardust
                        """
                                .formatted(StableCborSerializer.class.getName(), ClusterMessage.class.getName()))
                .withFallback(ConfigFactory.defaultReference());
        return ActorSystem.create("samples", ActorSystemSetup.create(BootstrapSetup.create(config), types));
    }

    /** Prints one line per type: its id and version, and the sample in Base64. */
    public static void main(String[] args) throws ReflectiveOperationException {
        WireTypes types = NodeWireTypes.all();
        ActorSystem system = system(types);
        try {
            Serialization serialization = SerializationExtension.get(system);
            WireSamples samples = new WireSamples(system);
            for (Map.Entry<String, Class<?>> type : byId(types).entrySet()) {
                Object sample = samples.of(type.getValue(), type.getKey());
                if (sample == null) {
                    System.err.println("no sample of " + type.getKey());
                    continue;
                }
                byte[] bytes = serialization.serialize(sample).get();
                System.out.println(type.getKey() + " " + Base64.getEncoder().encodeToString(bytes));
            }
        } finally {
            system.terminate();
        }
    }

    /** Uses reflection, so that it also works with the jars of a release. */
    @SuppressWarnings("unchecked")
    private static SortedMap<String, Class<?>> byId(WireTypes types) throws ReflectiveOperationException {
        Field table = WireTypes.class.getDeclaredField("types");
        table.setAccessible(true);
        return new TreeMap<>((Map<String, Class<? extends ClusterMessage>>) table.get(types));
    }

    private Object of(Type type, String name) throws ReflectiveOperationException {
        if (type instanceof ParameterizedType generic) {
            return ofGeneric(generic, name);
        }
        Class<?> plain = (Class<?>) type;
        if (plain == int.class || plain == Integer.class) {
            return NUMBERS.getOrDefault(name, 1 + name.length());
        } else if (plain == long.class || plain == Long.class) {
            return 100L + name.length();
        } else if (plain == double.class || plain == Double.class) {
            return 0.5;
        } else if (plain == boolean.class || plain == Boolean.class) {
            return true;
        } else if (plain == String.class) {
            return TEXTS.getOrDefault(name, name.toLowerCase(Locale.ROOT));
        } else if (plain == byte[].class) {
            return new byte[] {1, 2, 3};
        } else if (plain.isEnum()) {
            return plain.getEnumConstants()[0];
        } else if (plain.isInterface() && plain.isSealed()) {
            return of(plain.getPermittedSubclasses()[0], name);
        }
        return record(plain);
    }

    private Object ofGeneric(ParameterizedType type, String name) throws ReflectiveOperationException {
        Type[] of = type.getActualTypeArguments();
        if (type.getRawType() == ActorRef.class) {
            return Adapter.toTyped(system.deadLetters());
        } else if (type.getRawType() == List.class) {
            return Stream.ofNullable(of(of[0], name)).toList();
        } else if (type.getRawType() == Set.class) {
            return Set.of(of(of[0], name));
        } else if (type.getRawType() == Map.class || type.getRawType() == SortedMap.class) {
            Object value = of(of[1], name);
            return new TreeMap<>(value == null ? Map.of() : Map.of(of(of[0], name), value));
        }
        throw new IllegalStateException("no sample of " + type);
    }

    private Object record(Class<?> type) throws ReflectiveOperationException {
        RecordComponent[] parts = type.getRecordComponents();
        if (parts == null) {
            return null;
        }
        List<Object> values = new ArrayList<>();
        for (RecordComponent part : parts) {
            values.add(of(part.getGenericType(), part.getName()));
        }
        Constructor<?> constructor = type.getDeclaredConstructor(
                Arrays.stream(parts).map(RecordComponent::getType).toArray(Class<?>[]::new));
        constructor.setAccessible(true);
        try {
            return constructor.newInstance(values.toArray());
        } catch (InvocationTargetException rejected) {
            return null; // The record validates its fields. The sample then omits it.
        }
    }
}
