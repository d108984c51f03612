/** The settings of AMQP over WebSocket. */

import { group } from "./setting.ts";
import { SWITCH } from "./setting-types.ts";

export const WEBSOCKET_SETTINGS = group("WebSocket", {
  webSocket: {
    env: "AMQP_WEBSOCKET",
    flag: "--websocket",
    fallback: "0",
    type: SWITCH,
    about: "1 accepts AMQP over WebSocket on the AMQP ports; always on with Service Bus",
  },
  webSocketOrigins: {
    env: "AMQP_WEBSOCKET_ORIGINS",
    flag: "--websocket-origins",
    value: "URL,...",
    about: "origins that may connect over WebSocket, such as https://shop.example; * allows every page; default: none",
  },
});
