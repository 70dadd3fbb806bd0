package shoal.bridge.kernel.ggml;

import java.util.Locale;

/** The functions of ggml-base that Shoal calls, named without their prefix. */
enum Fn {
    VERSION("p:"),
    TIME_INIT("v:"),
    LOG_SET("v:pp"),
    SET_ABORT_CALLBACK("p:p"),
    INIT("p:s"),
    FREE("v:p"),
    TENSOR_OVERHEAD("l:"),
    GRAPH_OVERHEAD_CUSTOM("l:lb"),
    NEW_GRAPH_CUSTOM("p:plb"),
    BUILD_FORWARD_EXPAND("v:pp"),
    GRAPH_N_NODES("i:p"),
    GRAPH_NODE("p:pi"),
    OP_DESC("p:p"),
    SET_INPUT("v:p"),
    SET_OUTPUT("v:p"),
    THREADPOOL_PARAMS_INIT("v:pi"),

    BACKEND_REG_DEV_COUNT("l:p"),
    BACKEND_REG_DEV_GET("p:pl"),
    BACKEND_REG_GET_PROC_ADDRESS("p:pp"),
    BACKEND_DEV_BACKEND_REG("p:p"),
    BACKEND_DEV_NAME("p:p"),
    BACKEND_DEV_DESCRIPTION("p:p"),
    BACKEND_DEV_TYPE("i:p"),
    BACKEND_DEV_MEMORY("v:ppp"),
    BACKEND_DEV_INIT("p:pp"),
    BACKEND_DEV_SUPPORTS_OP("b:pp"),
    BACKEND_DEV_BUFFER_FROM_HOST_PTR("p:ppll"),
    BACKEND_FREE("v:p"),
    BACKEND_GET_ALIGNMENT("l:p"),
    BACKEND_GET_MAX_SIZE("l:p"),
    BACKEND_ALLOC_BUFFER("p:pl"),
    BACKEND_ALLOC_CTX_TENSORS("p:pp"),
    BACKEND_BUFFER_FREE("v:p"),
    BACKEND_BUFFER_CLEAR("v:pi"),
    BACKEND_BUFFER_GET_BASE("p:p"),
    BACKEND_BUFFER_GET_SIZE("l:p"),
    BACKEND_BUFFER_SET_USAGE("v:pi"),
    BACKEND_TENSOR_ALLOC("i:ppp"),
    BACKEND_TENSOR_SET("v:ppll"),
    BACKEND_TENSOR_GET("v:ppll"),
    BACKEND_TENSOR_COPY("v:pp"),
    BACKEND_VIEW_INIT("i:p"),
    BACKEND_SCHED_NEW("p:ppilbb"),
    BACKEND_SCHED_FREE("v:p"),
    BACKEND_SCHED_RESET("v:p"),
    BACKEND_SCHED_RESERVE("b:pp"),
    BACKEND_SCHED_SET_TENSOR_BACKEND("v:ppp"),
    BACKEND_SCHED_ALLOC_GRAPH("b:pp"),
    BACKEND_SCHED_GET_N_SPLITS("i:p"),
    BACKEND_SCHED_GRAPH_COMPUTE("i:pp"),

    NEW_TENSOR_4D("p:pillll"),
    RESHAPE_4D("p:ppllll"),
    REPEAT_4D("p:ppllll"),
    VIEW_3D("p:ppllllll"),
    PERMUTE("p:ppiiii"),
    CONT("p:pp"),
    CAST("p:ppi"),
    CONCAT("p:pppi"),
    FILL("p:ppf"),
    GET_ROWS("p:ppp"),
    SET_ROWS("p:pppp"),
    ADD("p:ppp"),
    ADD_ID("p:pppp"),
    MUL("p:ppp"),
    DIV("p:ppp"),
    SCALE_BIAS("p:ppff"),
    CLAMP("p:ppff"),
    SUM_ROWS("p:pp"),
    ABS("p:pp"),
    SGN("p:pp"),
    SQR("p:pp"),
    SQRT("p:pp"),
    EXP("p:pp"),
    TANH("p:pp"),
    RELU("p:pp"),
    SILU("p:pp"),
    GELU("p:pp"),
    GELU_ERF("p:pp"),
    SIGMOID("p:pp"),
    SOFTPLUS("p:pp"),
    SOFT_MAX("p:pp"),
    SWIGLU_SPLIT("p:ppp"),
    GEGLU_SPLIT("p:ppp"),
    SWIGLU_OAI("p:pppff"),
    NORM("p:ppf"),
    RMS_NORM("p:ppf"),
    MUL_MAT("p:ppp"),
    MUL_MAT_ID("p:pppp"),
    ARGSORT_TOP_K("p:ppi"),
    ROPE_EXT("p:ppppiiiffffff"),
    ROPE_MULTI("p:ppppipiiffffff"),
    FLASH_ATTN_EXT("p:pppppfff"),
    FLASH_ATTN_EXT_ADD_SINKS("v:pp"),
    SSM_CONV("p:ppp"),
    /** Older versions lack the last parameter, and C lets them ignore it. */
    SSM_SCAN("p:ppppppppl"),
    GATED_DELTA_NET("p:pppppppl"),
    DSV4_HC_COMB("p:ppppfi"),
    DSV4_HC_PRE("p:ppp"),
    /** Replaces the next two in newer versions. */
    PREC_SET_ACC("b:pi"),
    MUL_MAT_SET_PREC("v:pi"),
    FLASH_ATTN_EXT_SET_PREC("v:pi");

    /** As {@link NativeFunction} reads it. */
    final String signature;

    Fn(String signature) {
        this.signature = signature;
    }

    String symbol() {
        return "ggml_" + name().toLowerCase(Locale.ROOT);
    }

    boolean isOptional() {
        return switch (this) {
            case GATED_DELTA_NET, DSV4_HC_COMB, DSV4_HC_PRE, PREC_SET_ACC, MUL_MAT_SET_PREC, FLASH_ATTN_EXT_SET_PREC ->
                true;
            default -> false;
        };
    }
}
