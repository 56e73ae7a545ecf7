using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace PgCluster.Engine.Store;

/// <summary>A record that is stored or sent as JSON. <see cref="EngineJson"/> must list it.</summary>
internal interface IJsonRecord;

/// <summary>The value of one key in etcd.</summary>
internal interface IKeyedRecord : IJsonRecord
{
    static abstract string Key { get; }
}

internal static class JsonRecords
{
    extension<T>(T record)
        where T : class, IJsonRecord
    {
        /// <summary>Null for any text that is not such a record.</summary>
        public static T? FromJson(string? json) => EngineJson.Read(json, TypeOf<T>());

        public string ToJson() => JsonSerializer.Serialize(record, TypeOf<T>());
    }

    public static StoreOperation.Put Put<T>(this T record, IStoreLease? lease = null)
        where T : class, IKeyedRecord => new(T.Key, record.ToJson(), lease);

    public static JsonTypeInfo<T> TypeOf<T>() => (JsonTypeInfo<T>)EngineJson.Default.GetTypeInfo(typeof(T))!;
}
