package dev.stardust.ops.workload.snapshot;

import java.lang.reflect.Constructor;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Reads and changes the fields of nested records by path, such as {@code spec.disks.limit.iops}. A list stands for its first element. */
public final class RecordFields {
    private RecordFields() {}

    /** Returns every field that the record's type declares. The fields below a missing record are null. */
    public static Map<String, Object> of(Record value) {
        Map<String, Object> fields = new TreeMap<>();
        collect("", value.getClass(), value, fields);
        return fields;
    }

    private static void collect(String path, Type type, Object value, Map<String, Object> fields) {
        if (type instanceof ParameterizedType list
                && list.getRawType() == List.class
                && list.getActualTypeArguments()[0] instanceof Class<?> element
                && element.isRecord()) {
            collect(path, element, isSet(value) ? ((List<?>) value).get(0) : null, fields);
        } else if (type instanceof Class<?> record && record.isRecord()) {
            for (RecordComponent field : record.getRecordComponents()) {
                String name = (path.isEmpty() ? "" : path + ".") + field.getName();
                collect(name, field.getGenericType(), value == null ? null : read(field, value), fields);
            }
        } else {
            fields.put(path, value);
        }
    }

    /** Whether a value differs from what a forgotten field would have. */
    static boolean isSet(Object value) {
        return value != null
                && !List.of(false, 0, 0L, "").contains(value)
                && !(value instanceof Enum<?> constant
                        && constant == constant.getDeclaringClass().getEnumConstants()[0])
                && !(value instanceof Collection<?> all && all.isEmpty())
                && !(value instanceof Map<?, ?> map && map.isEmpty());
    }

    /** Returns a copy in which the field, which must be set, has another value. */
    static <T extends Record> T changed(T value, String path, Class<T> type) {
        try {
            return type.cast(changed(value, List.of(path.split("[.]")), true));
        } catch (IllegalArgumentException notSuchAText) {
            return type.cast(changed(value, List.of(path.split("[.]")), false));
        }
    }

    private static Object changed(Object value, List<String> path, boolean extendText) {
        if (path.isEmpty()) {
            return another(value, extendText);
        }
        if (value instanceof List<?> list) {
            return List.of(changed(list.get(0), path, extendText));
        }
        RecordComponent[] fields = value.getClass().getRecordComponents();
        Object[] arguments = Arrays.stream(fields)
                .map(field -> field.getName().equals(path.get(0))
                        ? changed(read(field, value), path.subList(1, path.size()), extendText)
                        : read(field, value))
                .toArray();
        try {
            Constructor<?> canonical = value.getClass()
                    .getConstructor(
                            Arrays.stream(fields).map(RecordComponent::getType).toArray(Class<?>[]::new));
            return canonical.newInstance(arguments);
        } catch (InvocationTargetException e) {
            throw new IllegalArgumentException("invalid value for " + path, e);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    private static Object another(Object value, boolean extendText) {
        if (value instanceof Integer number) {
            return number + 1;
        } else if (value instanceof Long number) {
            return number + 1;
        } else if (value instanceof Boolean flag) {
            return !flag;
        } else if (value instanceof Enum<?> constant) {
            return constant.getDeclaringClass().getEnumConstants()[0];
        } else if (value instanceof String text) {
            return extendText ? text + "1" : null;
        }
        return value instanceof Map ? Map.of() : List.of();
    }

    private static Object read(RecordComponent field, Object value) {
        try {
            return field.getAccessor().invoke(value);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }
}
