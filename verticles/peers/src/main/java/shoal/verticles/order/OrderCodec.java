package shoal.verticles.order;

import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import java.lang.reflect.ParameterizedType;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.cfg.MapperConfig;
import tools.jackson.databind.introspect.Annotated;
import tools.jackson.databind.introspect.AnnotatedParameter;
import tools.jackson.databind.introspect.JacksonAnnotationIntrospector;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Orders and replies as JSON. {@code new Order.SetPerson("Ann", true, null)} is {@code
 * {"order":"set-person","name":"Ann","may_manage":true,"daily_tokens":null}}.
 *
 * <p>The orders of an upgrade pass between versions. So unknown fields are ignored, and a missing one is null if it may be, else empty or zero.
 */
public final class OrderCodec {
    private static final JsonMapper JSON = JsonMapper.builder()
            .propertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)
            .disable(MapperFeature.SORT_PROPERTIES_ALPHABETICALLY)
            .disable(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
            .annotationIntrospector(new EmptyUnlessNullable())
            .build();

    private OrderCodec() {}

    /** @param message an order, a reply, or a part of one */
    public static JsonNode json(Object message) {
        return message instanceof Order || message instanceof MemberOrder
                ? JSON.createObjectNode()
                        .put("order", nameOf(message.getClass()))
                        .setAll(JSON.<ObjectNode>valueToTree(message))
                : JSON.valueToTree(message);
    }

    public static MembershipFrame.Order frame(Object message) {
        return new MembershipFrame.Order(json(message).toString());
    }

    /** Returns null for an unknown order. */
    public static @Nullable Order<?> readOrder(MembershipFrame.Order frame) {
        return readOneOf(Order.class, frame);
    }

    /** Returns null for an order that no member may give. */
    public static @Nullable MemberOrder<?> readMemberOrder(MembershipFrame.Order frame) {
        return readOneOf(MemberOrder.class, frame);
    }

    public static <R extends Reply> R readReply(Order<R> order, Frame answer) {
        return read(OrderCodec.<R>replyType(order.getClass()), answer);
    }

    public static <R> R readReply(MemberOrder<R> order, Frame answer) {
        return read(OrderCodec.<R>replyType(order.getClass()), answer);
    }

    public static String nameOf(Class<?> order) {
        return order.getSimpleName().replaceAll("\\B(?=[A-Z])", "-").toLowerCase(Locale.ROOT);
    }

    @SuppressWarnings("unchecked") // Each order implements one interface, whose argument is its reply.
    public static <R> Class<R> replyType(Class<?> order) {
        return (Class<R>) ((ParameterizedType) order.getGenericInterfaces()[0]).getActualTypeArguments()[0];
    }

    private static <T> @Nullable T readOneOf(Class<T> family, MembershipFrame.Order frame) {
        String name = read(JsonNode.class, frame).path("order").asString("");
        for (Class<?> each : family.getPermittedSubclasses()) {
            if (nameOf(each).equals(name)) {
                return family.cast(read(each, frame));
            }
        }
        return null;
    }

    /** Reads a reply that an HTTP route has passed on. */
    public static <T> T read(Class<T> type, JsonNode json) {
        return JSON.treeToValue(json, type);
    }

    private static <T> T read(Class<T> type, Frame frame) {
        try {
            if (frame instanceof MembershipFrame.Order(String json)
                    && JSON.readValue(json, type) instanceof T message) {
                return message;
            }
            throw new MalformedException("an order was answered with no JSON object");
        } catch (JacksonException damaged) {
            throw new MalformedException("an order or its reply is damaged", damaged);
        }
    }

    private static final class EmptyUnlessNullable extends JacksonAnnotationIntrospector {
        private static final long serialVersionUID = 1L;

        @Override
        public JsonSetter.Value findSetterInfo(MapperConfig<?> config, Annotated member) {
            boolean canBeEmpty = member.getRawType() == String.class || member.getRawType() == List.class;
            return JsonSetter.Value.construct(
                    canBeEmpty && isNonNull(member) ? Nulls.AS_EMPTY : Nulls.DEFAULT, Nulls.SKIP);
        }

        private static boolean isNonNull(Annotated member) {
            return member instanceof AnnotatedParameter parameter
                    && !parameter
                            .getDeclaringClass()
                            .getRecordComponents()[parameter.getIndex()]
                            .getAnnotatedType()
                            .isAnnotationPresent(Nullable.class);
        }
    }
}
